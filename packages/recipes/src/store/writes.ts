/**
 * Fenced writes (`fence`) and idempotent writes (`once`). Both add conditions to the write's transaction.
 *
 * A fenced write requires that the lock's key still has its original create revision. That condition fails after the lock is lost. An
 * idempotent write requires that no marker key exists for its `once` id, and creates that marker key in the same transaction.
 */
import { type CallOptions, callOf } from '../arguments/call-options.js';
import { type Bytes, bytes, name, optionsOf, type Table, textOf, wholeNumber } from '../arguments/kinds.js';
import { budget } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';
import type { Backend, Condition, Operation, OperationResult, TxnResult } from './backend.js';
import type { Leases } from './leases.js';
import { Memory } from './memory.js';
import { op, when } from './operations.js';
import { Updates } from './updates.js';

/** A fencing token, such as a lock. Valid as long as `key` exists with the create revision `revision`. */
export interface Fence {
  readonly key: Bytes;
  /** Revision at which the key was created. */
  readonly revision: number;
}

export interface Guards {
  /**
   * A lock or leadership that the write depends on. If it is no longer held, the store rejects the write with `lock-lost`.
   * Passing `undefined` disables this check, just like omitting the option.
   */
  readonly fence?: Fence;
  /**
   * Idempotency key, such as a request id. For at least ten minutes, repeating the write with the same id has no effect. The id is scoped
   * to the keys written, so writes to different keys can share an id.
   */
  readonly once?: string;
}

const FENCE: Table<Fence> = { key: bytes, revision: wholeNumber(1) };

export const GUARDS: Table<Guards> = {
  fence: (option, value) => {
    const { key, revision } = (value ?? {}) as Partial<Fence>;
    const taken = optionsOf(option, { key, revision }, FENCE);
    return {
      key: FENCE.key(`${option}.key`, taken.key),
      revision: FENCE.revision(`${option}.revision`, taken.revision),
    };
  },
  once: name,
};

export interface Transaction {
  readonly compare: readonly Condition[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
  /**
   * A result to save, so that a retry of this write can return the same result. It is stored in the marker key, which records that the
   * write's `once` id was used.
   * - `text`: the string to save, or an operation that computes the value to save.
   * - `when`: an optional condition. If the condition is false, no result is saved.
   */
  readonly note?: { readonly text: string | Operation; readonly when?: Condition };
}

/** The saved result of an earlier write, returned when a write with the same `once` id is repeated. */
export interface FirstWrite {
  readonly revision: number;
  /** The text that the original write saved for its retries (`Transaction.note`). Empty if the condition `note.when` was false. */
  readonly note: string;
  /** The result that the original write saved for its retries, as bytes. Used for increment, append and merge. */
  readonly value: Buffer;
}

export interface GuardedResult extends TxnResult {
  readonly first?: FirstWrite;
}

const ONCE_PREFIX = 'quorate/once/';
/** Minimum time in milliseconds for which the store remembers a `once` id. */
const REMEMBERED_MS = 600_000;
/** The first character of a `once` marker key's value: '1' if the transaction's conditions were true, and '0' otherwise. */
const [TRUE, FALSE] = ['1', '0'];

export class Writes {
  readonly #backend: Backend;
  readonly #updates: Updates;
  readonly #memory: Memory;

  constructor(backend: Backend, leases: Leases) {
    this.#backend = backend;
    this.#updates = new Updates(backend, leases);
    this.#memory = new Memory(leases, backend.clock, REMEMBERED_MS);
  }

  async run(transaction: Transaction, options: CallOptions & Guards): Promise<GuardedResult> {
    const { fence, once } = options;
    const { compare, success, failure } = transaction;
    if (once !== undefined) return await this.#once(transaction, once, options);
    if (fence === undefined) return await this.#updates.txn({ compare, success, failure }, callOf(options));
    const { revision, results } = await this.#updates.txn(
      { compare: fenceOf(fence), success: [op.txn(compare, success, failure)], failure: [] },
      callOf(options),
    );
    return innerOf(results, revision) ?? lockLost();
  }

  /**
   * Runs a transaction at most once for each idempotency id (the `once` option). The id is scoped to the keys written, so writes to
   * different keys can share an id.
   */
  async #once(transaction: Transaction, once: string, options: CallOptions & Guards): Promise<GuardedResult> {
    const { compare, success, failure, note } = transaction;
    const mark = markerOf(once, [...success, ...failure]);
    const left = budget(this.#backend.clock, options);
    return await this.#memory.use(left, async (lease) => {
      const put = (text: string): Operation => op.put(mark, text, { lease });
      const noted = put(`${TRUE}${typeof note?.text === 'string' ? note.text : ''}`);
      const kept = note?.when === undefined ? noted : op.txn([note.when], [noted], [put(TRUE)]);
      // Record the `once` id in the transaction's failure branch only if that branch modifies keys. A branch that only reads is safe to
      // repeat.
      const otherwise = failure.some(isWrite) ? [put(FALSE), ...failure] : failure;
      const guarded = this.#updates.txn(
        {
          compare: [when.absent(mark), ...(options.fence === undefined ? [] : fenceOf(options.fence))],
          success: [op.txn(compare, [kept, ...success], otherwise)],
          failure: [op.get(mark)],
        },
        left(),
        typeof note?.text === 'object' ? { in: noted, of: note.text } : undefined,
      );
      const { revision: now, results } = await guarded.catch(async (error: unknown) => {
        if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
        // This may be a retry that is invalid only because the first attempt succeeded. Before reporting the error, look for the marker key
        // that a successful attempt leaves for its `once` id.
        const look = await this.#backend.txn({ success: [op.get(mark)] }, left());
        if (look.results.some((result) => result.kind === 'range' && result.count > 0)) return look;
        throw error;
      });
      const inner = innerOf(results, now);
      if (inner !== undefined) {
        const isMarked = inner.succeeded || otherwise !== failure;
        return isMarked ? { ...inner, results: inner.results.slice(1) } : inner;
      }
      // The write was skipped for one of two reasons: its `once` id was already used, or the lock in its `fence` option is lost.
      // Check the `once` id first. A retry of a write that succeeded must not fail just because the lock has since been released.
      const [look] = results;
      const [seen] = look?.kind === 'range' ? look.keyValues : [];
      if (seen === undefined) return lockLost();
      const { createRevision: revision } = seen;
      const text = textOf(seen.value);
      return {
        revision,
        succeeded: text.startsWith(TRUE),
        results: [],
        first: { revision, note: text.slice(1), value: seen.value.subarray(1) },
      };
    });
  }
}

/** Returns the key that marks this `once` id as used for these operations, so that a repeated write can be detected. */
export function markerOf(once: string, operations: readonly Operation[]): string {
  return `${ONCE_PREFIX}${once}/${digestOf(operations)}`;
}

function fenceOf({ key, revision }: Fence): readonly Condition[] {
  return [when.createRevision(key, '=', revision)];
}

function innerOf([inner]: readonly OperationResult[], revision: number): GuardedResult | undefined {
  return inner?.kind === 'txn' ? { revision, succeeded: inner.succeeded, results: inner.results } : undefined;
}

function lockLost(): never {
  const message = 'the lock of this write has ended, so nothing was written; stop the work';
  throw new StoreError('lock-lost', 'rejected', message);
}

function isWrite({ requestRange }: Operation): boolean {
  return requestRange === undefined;
}

/** Hashes the keys that the operations modify. The result is the concatenation of two FNV-1a hashes with different seeds. */
function digestOf(operations: readonly Operation[]): string {
  let [one, other] = [0x811c9dc5, 0x2f0b4c47];
  for (const key of operations.flatMap(changedKeys)) {
    // Hash the length too, so that key boundaries are unambiguous.
    for (const number of [key.length, ...key]) {
      one = Math.imul(one ^ number, 0x01000193);
      other = Math.imul(other ^ number, 0x01000193);
    }
  }
  return [one, other].map((hash) => (hash >>> 0).toString(16).padStart(8, '0')).join('');
}

function changedKeys({ requestPut, requestDeleteRange, requestTxn }: Operation): readonly Uint8Array[] {
  const { success = [], failure = [] } = requestTxn ?? {};
  const own = [requestPut?.key, requestDeleteRange?.key, requestDeleteRange?.rangeEnd];
  return [...own.filter((key) => key !== undefined), ...[...success, ...failure].flatMap(changedKeys)];
}
