/** Converts the application's keys to the store's, and the store's refusals to errors. */
import type { Bytes, RangeOptions } from '@quorate/api';
import { StoreError } from '@quorate/api';
import { outOfBoundsMessage } from '@quorate/proto/counter-bounds';
import { UPDATE_REFUSALS } from '@quorate/proto/updates';
import type { ErrorResponse, Key, Response, StoreErrorCode } from '@quorate/state-machine';
import { checks } from '@quorate/store/arguments';
import type { MemberErrorCode } from './interface/api.js';

/** Returns the response if it has the expected kind. Throws a StoreError if the store refused the command. */
export function expectResponse<K extends Response['kind']>(
  response: Response,
  kind: K,
): Extract<Response, { kind: K }> {
  if (response.kind === 'error') throw storeError(response);
  if (response.kind !== kind) throw new Error(`assertion failed: expected a ${kind} response, got ${response.kind}`);
  return response as Extract<Response, { kind: K }>;
}

const ASCII = /^[\0-\x7f]*$/;

/** Converts a key to the store's representation: a string with one char per byte. */
export function toKey(name: string, given: Bytes): Key {
  const key = checks.textOrBytes(name, given);
  if (typeof key === 'string') return ASCII.test(key) ? key : Buffer.from(key, 'utf8').toString('latin1');
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}

export function boundsOf({ prefix, from = '', to }: Pick<RangeOptions, 'prefix' | 'from' | 'to'>): {
  readonly key: Key;
  readonly rangeEnd: Key;
} {
  const key = prefix === undefined ? toKey('from', from) : toKey('prefix', prefix);
  const rangeEnd = prefix === undefined ? (to === undefined ? '\0' : toKey('to', to)) : prefixEnd(key);
  // Keys are never empty, so '\0' is the smallest possible key.
  return { key: key === '' ? '\0' : key, rangeEnd };
}

/** The first key after all keys that begin with `prefix`; '\0' if no key can follow them [E1]. */
function prefixEnd(prefix: Key): Key {
  for (let end = prefix.length - 1; end >= 0; end--) {
    const char = prefix.charCodeAt(end);
    if (char < 0xff) return prefix.slice(0, end) + String.fromCharCode(char + 1);
  }
  return '\0';
}

const STORE_ERRORS: Readonly<Record<Exclude<StoreErrorCode, 'out-of-bounds'>, readonly [MemberErrorCode, string]>> = {
  'key-not-found': ['invalid-argument', 'key not found'],
  'key-empty': ['key-empty', 'key must not be empty'],
  'value-provided': ['invalid-argument', 'a value must not be provided with ignoreValue'],
  'lease-provided': ['invalid-argument', 'a lease must not be provided with ignoreLease'],
  'lease-not-found': ['invalid-argument', 'requested lease not found'],
  'lease-exists': ['invalid-argument', 'lease already exists'],
  'lease-ttl-too-large': ['invalid-argument', 'too large lease TTL'],
  'no-space': ['no-space', 'database space exceeded'],
  corrupt: ['corrupt', 'corrupt cluster'],
  compacted: ['compacted', 'the required revision has been compacted'],
  'future-revision': ['future-revision', 'the required revision is a future revision'],
  'duplicate-key': ['invalid-argument', 'duplicate key in one transaction'],
  'too-many-operations': ['invalid-argument', 'too many operations in one transaction'],
  'key-too-long': ['key-too-long', 'the key is longer than the limit'],
  'value-too-long': ['value-too-long', 'the value is longer than the limit'],
  'too-many-keys': ['too-many-keys', 'the store has reached its limit of keys'],
  'no-command': ['invalid-argument', 'invalid command'],
  'session-lost': ['outcome-unknown', "the cluster no longer knows the caller's session"],
  'result-not-kept': ['outcome-unknown', 'the write was applied, but its response was too large to keep'],
  'user-empty': ['permission-denied', 'user name is empty'],
  'role-empty': ['invalid-argument', 'role name is empty'],
  'auth-invalid': ['invalid-argument', 'invalid auth management'],
  'auth-old': ['permission-denied', 'revision of auth store is old'],
  'root-user-missing': ['invalid-argument', 'root user does not exist'],
  'root-role-missing': ['invalid-argument', 'root user does not have root role'],
  'user-exists': ['invalid-argument', 'user name already exists'],
  'user-not-found': ['invalid-argument', 'user name not found'],
  'role-exists': ['invalid-argument', 'role name already exists'],
  'role-not-found': ['invalid-argument', 'role name not found'],
  'role-not-granted': ['invalid-argument', 'role is not granted to the user'],
  'permission-not-granted': ['invalid-argument', 'permission is not granted to the role'],
  'permission-denied': ['permission-denied', 'permission denied'],
  'not-a-number': ['invalid-argument', UPDATE_REFUSALS['not-a-number']],
  'not-json': ['invalid-argument', UPDATE_REFUSALS['not-json']],
};

/** Errors for valid requests that may succeed if retried later. */
const REJECTIONS: ReadonlySet<StoreErrorCode> = new Set(['too-many-keys', 'no-space', 'corrupt']);

/** Converts the store's error response to a StoreError. The command was not applied. */
export function storeError(response: ErrorResponse): StoreError {
  if (response.code === 'out-of-bounds') {
    return new StoreError(response.code, 'rejected', outOfBoundsMessage(response.position ?? 0));
  }
  const [code, message] = STORE_ERRORS[response.code];
  const outcome = REJECTIONS.has(response.code) ? 'rejected' : 'invalid';
  const error = new StoreError(code, outcome, message);
  return response.code === 'too-many-operations' ? Object.assign(error, { refusal: 'TooManyOps' as const }) : error;
}
