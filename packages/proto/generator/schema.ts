/** Reads api/*.proto: messages with their fields, enumerations and services, in the order of the files. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

const API = fileURLToPath(new URL('../../api', import.meta.url));

export interface Schema {
  readonly messages: readonly protobuf.Type[];
  readonly enums: readonly protobuf.Enum[];
  readonly services: readonly protobuf.Service[];
}

function* within(namespace: protobuf.NamespaceBase): Generator<protobuf.ReflectionObject> {
  for (const nested of namespace.nestedArray) {
    yield nested;
    if (nested instanceof protobuf.Namespace) yield* within(nested);
  }
}

export function parseApi(): protobuf.Root {
  const root = new protobuf.Root();
  for (const file of readdirSync(API).toSorted()) {
    // The generator reads custom options by name, so it does not need their definitions in options.proto.
    if (file === 'options.proto') continue;
    protobuf.parse(readFileSync(path.join(API, file), 'utf8'), root, { keepCase: true, alternateCommentMode: true });
  }
  root.resolveAll();
  return root;
}

export function readSchema(): Schema {
  const found = [...within(parseApi())];
  return {
    messages: found.filter((each) => each instanceof protobuf.Type),
    enums: found.filter((each) => each instanceof protobuf.Enum),
    services: found.filter((each) => each instanceof protobuf.Service),
  };
}

/** The full name, such as `etcdserverpb.PutRequest`. */
export function fullName(object: protobuf.ReflectionObject): string {
  return object.fullName.slice(1);
}
