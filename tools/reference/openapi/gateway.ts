/** Describes the common calls below /v3/, with the messages and comments of the .proto files. */
import { METHODS_BY_HTTP_PATH } from '@quorate/proto';
import protobuf from 'protobufjs';
import { filesOf, read } from '../../files.js';
import {
  arrayOf,
  BOOLEAN,
  INTEGER,
  json,
  jsonBody,
  jsonOrText,
  object,
  type Part,
  type Parts,
  ref,
  STRING,
} from './schemas.js';

const SUMMARIES: Readonly<Record<string, string>> = {
  '/v3/kv/range': 'Read a key or a range',
  '/v3/kv/put': 'Write a key',
  '/v3/kv/deleterange': 'Delete a key or a range',
  '/v3/kv/txn': 'Run a transaction',
  '/v3/watch': 'Stream the changes of a key or a range',
  '/v3/lease/grant': 'Create a lease',
  '/v3/lease/keepalive': 'Renew a lease',
  '/v3/lease/timetolive': 'Read the remaining time of a lease',
  '/v3/lease/revoke': 'End a lease, and delete its keys',
  '/v3/lock/lock': 'Wait for a lock',
  '/v3/lock/unlock': 'Release a lock',
  '/v3/auth/authenticate': 'Exchange a password for a token',
};

const SCALARS: Parts = {
  bool: BOOLEAN,
  string: STRING,
  bytes: { type: 'string', format: 'byte' },
  int32: INTEGER,
  uint32: INTEGER,
  int64: { type: 'string', pattern: '^-?[0-9]+$' },
  uint64: { type: 'string', pattern: '^[0-9]+$' },
};

const GRPC_STATUS: Parts = { code: { ...INTEGER, description: 'The status code of gRPC.' }, message: STRING };
const ERRORS: Parts = {
  RpcError: object({ ...GRPC_STATUS, error: STRING }),
  StreamError: object(GRPC_STATUS, { refusal: STRING, grpc_code: INTEGER, http_code: INTEGER, http_status: STRING }),
};

/** Returns the operations by their method and path, and the schemas that they refer to. */
export function describeGateway(): { readonly operations: Parts; readonly schemas: Parts } {
  const root = new protobuf.Root();
  // The custom options would need protobuf's own descriptors.
  for (const file of filesOf('packages/proto/api', '.proto').filter((name) => !name.endsWith('options.proto'))) {
    protobuf.parse(read(file), root, { keepCase: true, alternateCommentMode: true });
  }
  root.resolveAll();

  const schemas = { ...ERRORS };
  const operations: Record<string, Part> = {};
  for (const [path, summary] of Object.entries(SUMMARIES)) {
    const served = METHODS_BY_HTTP_PATH.get(path);
    const method = served && root.lookupService(served.service).methods[served.name];
    if (!method?.resolvedRequestType || !method.resolvedResponseType) {
      throw new Error(`no .proto file has a method at ${path}`);
    }

    const result = addSchema(method.resolvedResponseType, schemas);
    const error = ref('StreamError');
    operations[`POST ${path}`] = {
      operationId: `etcd${method.name}`,
      summary,
      requestBody: jsonBody(addSchema(method.resolvedRequestType, schemas)),
      responses: method.responseStream
        ? {
            200: json('A stream with one such object on each line.', object({}, { result, error })),
            default: jsonOrText('An error.', { oneOf: [ref('RpcError'), object({ error })] }),
          }
        : { 200: json('The result.', result), default: jsonOrText('An error.', ref('RpcError')) },
    };
  }
  return { operations, schemas };
}

/** Adds the schemas of a type and of its fields, and returns a reference to the type. */
function addSchema(type: protobuf.Type | protobuf.Enum, schemas: Record<string, Part>): Part {
  if (type.name in schemas) return ref(type.name);

  // The name is taken first, because a transaction contains transactions.
  schemas[type.name] = {};
  const schema =
    type instanceof protobuf.Enum
      ? { ...STRING, enum: Object.keys(type.values) }
      : object({}, Object.fromEntries(type.fieldsArray.map((field) => [field.name, fieldSchema(field, schemas)])));
  schemas[type.name] = withComment(schema, type);
  return ref(type.name);
}

function fieldSchema(field: protobuf.Field, schemas: Record<string, Part>): Part {
  const schema = field.resolvedType ? addSchema(field.resolvedType, schemas) : SCALARS[field.type];
  if (schema === undefined) throw new Error(`${field.fullName}: add the type ${field.type} to SCALARS`);
  return withComment(field.repeated ? arrayOf(schema) : schema, field);
}

function withComment(schema: Part, { comment, parent }: protobuf.ReflectionObject): Part {
  // The parser gives the comment of a one-line message to its fields too.
  if (!comment || comment === parent?.comment) return schema;

  // OpenAPI 3.0 ignores the siblings of a reference.
  return { description: comment.replaceAll(/\s+/g, ' '), ...('$ref' in schema ? { allOf: [schema] } : schema) };
}
