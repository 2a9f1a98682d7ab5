/**
 * Validates the etcd messages that callers build by hand for Client.call, ClientStream.send and transactions.
 * The codecs do not check types: a number passed as a key would be sent as an empty key.
 */

import { messageOf } from '@quorate/common/message-of';
import { type AnyMethod, type Codec, ENUMS, MAX_DEPTH, MESSAGES, type MethodKind } from '@quorate/proto';
import type { Check } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';

interface Field {
  readonly type: string;
  readonly repeated?: true;
  readonly bigint?: true;
}

/** Checks a value that is nested `depth` messages deep. */
type FieldCheck = (name: string, value: unknown, depth: number) => unknown;

/** The checks of each message type's fields, by property name. A type is added on first use. */
const fieldsByMessage = new Map<string, ReadonlyMap<string, FieldCheck>>();

function fieldsOf(message: string): ReadonlyMap<string, FieldCheck> | undefined {
  const known = fieldsByMessage.get(message);
  if (known !== undefined) return known;

  const table = (MESSAGES as Readonly<Record<string, Readonly<Record<string, Field>>>>)[message];
  if (table === undefined) return undefined;
  const fields = new Map(
    // Convert field names to camelCase, as @quorate/proto does. For example, `range_end` becomes `rangeEnd`, and
    // `peerURLs` is unchanged.
    Object.entries(table).map(([name, field]) => [
      name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
      field.repeated === true ? listCheckOf(checkOf(field)) : checkOf(field),
    ]),
  );

  fieldsByMessage.set(message, fields);
  return fields;
}

const integer: Check<number> = (name, value) => {
  if (!Number.isInteger(value)) throw checks.invalidValue(name, value, 'a whole number');
  return value as number;
};

const bigInteger: Check<bigint> = (name, value) => {
  if (typeof value !== 'bigint') throw checks.invalidValue(name, value, 'a bigint, such as 5n');
  return value;
};

const SCALARS: Readonly<Record<string, Check<unknown>>> = {
  bool: checks.flag,
  string: checks.text,
  bytes: (name, value) => {
    if (typeof value === 'string') throw checks.invalidValue(name, value, 'a Uint8Array, such as Buffer.from(text)');
    return checks.sharedBytes(name, value);
  },
};

function checkOf({ type, bigint }: Field): FieldCheck {
  if (type in MESSAGES) return (name, value, depth) => checkMessage(name, value, type, depth + 1);
  if (!(type in ENUMS)) return SCALARS[type] ?? (bigint === true ? bigInteger : integer);
  const names = Object.keys((ENUMS as Readonly<Record<string, object>>)[type] ?? {});
  const named = checks.oneOf(...names);
  return (name, value) => Number.isInteger(value) || named(name, value);
}

function listCheckOf(check: FieldCheck): FieldCheck {
  return (name, value, depth) => {
    if (!Array.isArray(value)) throw checks.invalidValue(name, value, 'a list');
    for (let at = 0; at < value.length; at += 1) check(name && `${name}[${at}]`, value[at], depth);
  };
}

/**
 * Throws a StoreError that names the invalid field. `message` is the full type name; types outside etcd's API are not
 * checked.
 */
export function checkMessage(name: string, given: unknown, message: string, depth: number = 0): void {
  const fields = fieldsOf(message);
  if (fields === undefined) return;
  if (depth > MAX_DEPTH) throw invalid(`${name}: messages are nested deeper than ${MAX_DEPTH} levels`);
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw checks.invalidValue(name, given, `a single ${message}`);
  }
  for (const property in given) {
    const check = fields.get(property);
    if (check === undefined) throw checks.unknownName(`${name}: ${message} has no field`, property, [...fields.keys()]);
    const value = (given as Readonly<Record<string, unknown>>)[property];
    if (value !== undefined) check(name && `${name}.${property}`, value, depth);
  }
}

/** Like checkMessage(), but faster: builds the field names for the error message only after a check has failed. */
export function checkRequest(given: unknown, message: string): void {
  try {
    checkMessage('', given, message);
  } catch {
    checkMessage('request', given, message);
  }
}

/** Validates a message and returns a copy, so that the caller can safely modify the original afterwards. */
export function checkAndCopyMessage<Message>(name: string, given: unknown, codec: Codec<Message>): Message {
  checkMessage(name, given, codec.name);
  try {
    return codec.decode(codec.encode(given as Parameters<typeof codec.encode>[0]));
  } catch (error) {
    throw invalid(`${name}: ${messageOf(error)}`, error);
  }
}

/** Checks that the value is a method from SERVICES and has one of the allowed kinds. */
export function checkMethod(apiName: string, given: unknown, ...kinds: readonly MethodKind[]): void {
  const { path, kind, request, response } = (given ?? {}) as Partial<AnyMethod>;
  const isMethod = typeof path === 'string' && typeof request === 'object' && typeof response === 'object';
  if (!isMethod) {
    throw checks.invalidValue('method', given, "one of SERVICES, such as SERVICES['etcdserverpb.KV'].Range");
  }
  if (kind !== undefined && !kinds.includes(kind)) {
    throw invalid(`${path} is a ${kind} method; ${apiName} accepts only ${kinds.join(' or ')} methods`);
  }
}
