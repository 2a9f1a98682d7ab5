/** Implements `member.kv`: translates the caller's keys and values into store commands, which a member (the StoreOwner) executes. */
import { UPDATE_REFUSALS } from '@quorate/proto/updates';
import type { Store } from '@quorate/store';
import {
  type Command,
  type ErrorResponse,
  FEW_STEPS,
  type Key,
  nextSlice,
  putOf,
  type RangeOperation,
  type Response,
  rangeOf,
  SLICE_STEPS,
  type KeyValue as StoredKeyValue,
  type StoreErrorCode,
  type TxnOperation,
} from '@quorate/store';
import { callOptions, getOptions, rangeOptions, writeOptions } from './arguments/calls.js';
import { commandOf } from './arguments/commands.js';
import { copyOfResponse } from './arguments/copies.js';
import { checks } from './arguments/kinds.js';
import {
  type Bytes,
  type CallOptions,
  type Consistency,
  type GetOptions,
  type KeyValue,
  type Kv,
  type PutResult,
  QuorateError,
  type RangeOptions,
  type RangeResult,
  type WriteOptions,
} from './interface/api.js';
import { until } from './interface/cancellation.js';
import { slicedWork } from './sliced-work.js';

/** The member that executes a StoreKv's commands. It is either replicated or standalone. */
export interface StoreOwner {
  /**
   * Applies a command, without retaining its buffers. Resolves with an error response if the store refuses the command, and rejects with
   * a QuorateError on other failures.
   */
  execute(command: Command): Promise<Response>;
  /** Resolves once store() is up to date enough for a read with the requested consistency. */
  readable(consistency: Consistency): Promise<void>;
  store(): Store;
}

const revisionOf = checks.integer(0);

export class StoreKv implements Kv {
  readonly #owner: StoreOwner;
  readonly #counting: StoreKv;
  rangesTotal = 0;

  /** Reads count in `counting.rangesTotal`, by default in that of this object. */
  constructor(owner: StoreOwner, counting?: StoreKv) {
    this.#owner = owner;
    this.#counting = counting ?? this;
  }

  async get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    const at = toKey('key', key);
    const { revision, consistency, signal } = getOptions(options);
    await this.#readable(consistency, signal);
    const store = this.#owner.store();
    if (revision !== undefined) {
      const [found] = this.#range(store, rangeOf(at, undefined, { revision }));
      return found;
    }
    const found = store.get(at);
    return found && toKeyValue(found);
  }

  async range(options?: RangeOptions): Promise<RangeResult> {
    const { limit = 0, revision: readAt = 0, keysOnly = false, consistency, signal, ...keys } = rangeOptions(options);
    const { key, rangeEnd } = boundsOf(keys);
    const operation = rangeOf(key, rangeEnd, { limit, revision: readAt, keysOnly });
    await this.#readable(consistency, signal);
    return await until(signal, 'rejected', () => inSlices(this.#owner.store(), operation, signal));
  }

  async put(key: Bytes, value: Bytes, options?: WriteOptions): Promise<PutResult> {
    const operation = putOf(toKey('key', key), toValue(value), { returnPrevious: true });
    const response = await this.#write(operation, writeOptions(options));
    const { revision, previous } = expected(response, 'put');
    return { revision, created: previous === undefined };
  }

  async create(key: Bytes, value: Bytes, options?: WriteOptions): Promise<PutResult> {
    const response = await this.#write(putIf(key, 'create', 0, value), writeOptions(options));
    const { succeeded, revision } = expected(response, 'txn');
    return { revision, created: succeeded };
  }

  async compareAndSet(
    key: Bytes,
    expectedModRevision: number,
    value: Bytes,
    options?: WriteOptions,
  ): Promise<{ readonly succeeded: boolean; readonly revision: number }> {
    const operand = revisionOf('expectedModRevision', expectedModRevision);
    const response = await this.#write(putIf(key, 'mod', operand, value), writeOptions(options));
    const { succeeded, revision } = expected(response, 'txn');
    return { succeeded, revision };
  }

  async delete(key: Bytes, options?: CallOptions): Promise<{ readonly revision: number; readonly deleted: number }> {
    const operation = {
      kind: 'delete',
      key: toKey('key', key),
      rangeEnd: undefined,
      returnPrevious: false,
    } as const;
    const response = await this.#write(operation, callOptions(options));
    const { revision, deleted } = expected(response, 'delete');
    return { revision, deleted };
  }

  async compact(revision: number, options?: CallOptions): Promise<void> {
    const operation = { kind: 'compact', revision: revisionOf('revision', revision) } as const;
    const response = await this.#write(operation, callOptions(options));
    // Treat "already compacted" as success, because the leader's automatic compaction may have run first.
    if (response.kind !== 'error' || response.code !== 'compacted') expected(response, 'compact');
  }

  async execute(command: Command, options?: CallOptions): Promise<Response> {
    const checked = commandOf(command);
    const { signal } = callOptions(options);
    return copyOfResponse(await until(signal, 'unknown', () => this.#owner.execute(checked)));
  }

  async #readable(consistency: Consistency = 'linearizable', signal?: AbortSignal): Promise<void> {
    await until(signal, 'rejected', () => this.#owner.readable(consistency));
    this.#counting.rangesTotal += 1;
  }

  #write(operation: Command['operation'], { limits, signal }: WriteOptions): Promise<Response> {
    return until(signal, 'unknown', () => this.#owner.execute({ operation, limits }));
  }

  #range(store: Store, operation: RangeOperation): readonly KeyValue[] {
    const response = store.range(operation);
    if (response.kind === 'error') throw storeError(response);
    return response.keyValues.map(toKeyValue);
  }
}

/** Reads a range in slices, yielding to other work in between. Stops early if the signal is aborted. */
export async function inSlices(store: Store, operation: RangeOperation, signal?: AbortSignal): Promise<RangeResult> {
  const { revision } = store;
  const walk = store.walkRange(operation);
  if ('kind' in walk) throw storeError(walk);
  const keyValues = nextSlice(walk, slicedWork.mayBegin() ? SLICE_STEPS : FEW_STEPS).map(toKeyValue);
  if (!walk.isDone) {
    walk.keep();
    try {
      await slicedWork.run(() => {
        signal?.throwIfAborted();
        if (walk.isGivenUp) throw new QuorateError('busy', 'rejected', 'too many slow reads are under way');
        for (const found of nextSlice(walk)) keyValues.push(toKeyValue(found));
        return !walk.isDone;
      });
    } finally {
      walk.release();
    }
  }
  return { revision, more: walk.more, count: walk.count, keyValues };
}

/**
 * Builds a transaction that writes the value only if one of the key's revisions equals `operand`. `target` selects the create revision or
 * the mod revision. A missing key has 0 for both.
 */
function putIf(key: Bytes, target: 'create' | 'mod', operand: number, value: Bytes): TxnOperation {
  const at = toKey('key', key);
  return {
    kind: 'txn',
    compares: [{ key: at, rangeEnd: undefined, result: 'equal', target, operand }],
    success: [putOf(at, toValue(value))],
    failure: [],
  };
}

/** Returns the response if it has the expected kind. Throws a QuorateError if the store refused the command. */
export function expected<K extends Response['kind']>(response: Response, kind: K): Extract<Response, { kind: K }> {
  if (response.kind === 'error') throw storeError(response);
  if (response.kind !== kind) throw new Error(`assertion failed: a ${kind} was answered as a ${response.kind}`);
  return response as Extract<Response, { kind: K }>;
}

const ASCII = /^[\0-\x7f]*$/;

/** Converts a key to the store's representation: a string with one char per byte. */
export function toKey(name: string, given: Bytes): Key {
  const key = checks.textOrBytes(name, given);
  if (typeof key === 'string') return ASCII.test(key) ? key : Buffer.from(key, 'utf8').toString('latin1');
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}

function toValue(given: Bytes): Uint8Array {
  const value = checks.textOrBytes('value', given);
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : value;
}

function toKeyValue(stored: StoredKeyValue): KeyValue {
  return {
    key: Buffer.from(stored.key, 'latin1'),
    // Copy the value, because the original points into the store's memory.
    value: Buffer.from(stored.value),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
    version: stored.version,
    lease: stored.lease,
  };
}

export function boundsOf({ prefix, from = '', to }: RangeOptions): { readonly key: Key; readonly rangeEnd: Key } {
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

const STORE_ERRORS: Readonly<Record<StoreErrorCode, readonly [QuorateError['code'], string]>> = {
  'key-not-found': ['invalid-argument', 'key not found'],
  'key-empty': ['key-empty', 'a key has at least one byte'],
  'value-provided': ['invalid-argument', 'a value is provided although it is to be ignored'],
  'lease-provided': ['invalid-argument', 'a lease is provided although it is to be ignored'],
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
  'no-command': ['invalid-argument', 'this is no command'],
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

/** Converts the store's error response to a QuorateError. The command was not applied. */
export function storeError(response: ErrorResponse): QuorateError {
  const [code, message] = STORE_ERRORS[response.code];
  const outcome = REJECTIONS.has(response.code) ? 'rejected' : 'invalid';
  return new QuorateError(code, outcome, message);
}
