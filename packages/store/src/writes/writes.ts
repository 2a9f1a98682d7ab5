/**
 * Fenced writes (`fence`) and idempotent writes (`once`). Both add conditions to the write's transaction.
 *
 * A fenced write requires that the lock's key still has its original create revision. That condition fails after the
 * lock is lost. An idempotent write requires that no marker key exists for its `once` id, and creates that marker key
 * in the same transaction.
 */
import type { CallOptions } from '../arguments/call-options.js';
import type { OptionChecks } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import { type Bytes, decodeUtf8 } from '../arguments/values.js';
import type { Backend, Condition, KeyValue, Operation, OperationResult, TxnResult } from '../backend/backend.js';
import { op, when } from '../backend/operations.js';
import { type Bounds, shareDeadline } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';
import { keyIdOf } from '../common/octets.js';
import { ConflictRetrier } from '../contention/contention.js';
import type { Leases } from '../leases/leases.js';
import { SharedLeases } from '../leases/shared-leases.js';
import { withHooks } from './commit-hooks.js';
import { ExtendedPuts } from './extended-puts.js';
import { inputKeyOf, OnceMarkers, recordOf } from './once-markers.js';
import { checkOnce, digestOfInput, lifetimeOf, type OnceOptions, onceOptionsOf } from './once-option.js';

/** A fencing token, such as a lock. Valid as long as `key` exists with the create revision `revision`. */
export interface Fence {
  readonly key: Bytes;
  /** Revision at which the key was created. */
  readonly revision: number;
}

export interface Guards {
  /**
   * A lock or leadership that the write depends on. If it is no longer held, the store rejects the write with
   * `lock-lost`. Passing `undefined` disables this check, just like omitting the option.
   */
  readonly fence?: Fence | undefined;
  /**
   * Idempotency key, such as a request id. For at least ten minutes, or `keepMs`, repeating the write with the same id
   * has no effect. Writes to different keys can share an id, unless it has `keepMs` or `input`.
   */
  readonly once?: string | OnceOptions | undefined;
}

/** Property under which a lock offers its fence. Reading a lock's own `key` would keep its lease from being reused. */
export const OWN_FENCE: unique symbol = Symbol('fence');

const FENCE_CHECKS: OptionChecks<Fence> = { key: checks.bytes, revision: checks.integer(1) };

export const GUARD_CHECKS: OptionChecks<Guards> = {
  fence: (option, value) => {
    const given = (value ?? {}) as Partial<Fence> & { readonly [OWN_FENCE]?: Fence };
    const { key, revision } = given[OWN_FENCE] ?? given;
    return {
      key: FENCE_CHECKS.key(`${option}.key`, key),
      revision: FENCE_CHECKS.revision(`${option}.revision`, revision),
    };
  },
  once: checkOnce,
};

export interface Transaction {
  readonly compare: readonly Condition[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
  /**
   * A result to save, so that a retry of this write can return the same result. It is stored in the marker key, which
   * records that the write's `once` id was used.
   * - `text`: the string to save, or an operation that computes the value to save.
   * - `when`: an optional condition. If the condition is false, no result is saved.
   */
  readonly note?: { readonly text: string | Operation; readonly when?: Condition } | undefined;
  /** The operations to whose keys a `once` id is scoped. Default: those of both branches. @internal */
  readonly scope?: readonly Operation[] | undefined;
}

/** The saved result of an earlier write, returned when a write with the same `once` id is repeated. */
export interface FirstWrite {
  readonly revision: number;
  /**
   * The text that the original write saved for its retries (`Transaction.note`). Empty if the condition `note.when` was
   * false.
   */
  readonly note: string;
  /** The result that the original write saved for its retries, as bytes. Used for increment, append and merge. */
  readonly value: Buffer;
}

export interface GuardedResult extends TxnResult {
  readonly first?: FirstWrite;
}

/**
 * The first character of a `once` marker key's value: '1' if the transaction's conditions were true, and '0' otherwise.
 */
const [TRUE, FALSE] = ['1', '0'];
/** Characters of each of the two digests at the start of a record. */
const DIGEST_CHARS = 16;
const NO_INPUT = '-'.repeat(DIGEST_CHARS);

/** Sends transactions with their `fence` and `once` options. */
export class Writes {
  /** @internal */
  readonly contention: ConflictRetrier;
  readonly #backend: Backend;
  readonly #extendedPuts: ExtendedPuts;
  readonly #leases: Leases;
  /** The leases of markers, by their shortest lifetime. */
  readonly #markerLeases = new Map<number, SharedLeases>();
  readonly #markers = new OnceMarkers();
  readonly #revokedFences = new Set<string>();

  constructor(backend: Backend, leases: Leases) {
    this.#backend = backend;
    this.contention = new ConflictRetrier(backend.clock, () => backend.random());
    this.#extendedPuts = new ExtendedPuts(backend, leases);
    this.#leases = leases;
  }

  run(transaction: Transaction, options: CallOptions & Guards): Promise<GuardedResult> {
    return withHooks(transaction, this.#run(transaction, options));
  }

  #run(transaction: Transaction, options: CallOptions & Guards): Promise<GuardedResult> {
    const { once } = options;
    const fence = options.fence && this.#unlessRevoked(options.fence);
    const { compare, success, failure } = transaction;
    if (once !== undefined) {
      const remaining = shareDeadline(this.#backend.clock, options);
      const [leases, recordLeases] = [
        this.#markerLeasesFor(undefined),
        this.#markerLeasesFor(onceOptionsOf(once).keepMs),
      ];
      return this.#withMarkers(once, transaction.scope ?? [...success, ...failure], (keys) =>
        leases.use(remaining, (lease) => {
          const run = (recordLease: bigint): Promise<GuardedResult> =>
            this.#runOnce(transaction, { ...keys, lease, recordLease, fence }, remaining);
          return leases === recordLeases ? run(lease) : recordLeases.use(remaining, run);
        }),
      );
    }
    if (fence === undefined) return this.#extendedPuts.txn({ compare, success, failure }, options);
    return this.#extendedPuts
      .txn({ compare: fenceConditions(fence), success: [op.txn(compare, success, failure)], failure: [] }, options)
      .then(({ revision, results }) => nestedResultOf(results, revision) ?? lockLost());
  }

  /**
   * Returns the store's revision, and the write that has applied the operations with this `once` id, if there is
   * one. @internal
   */
  async lookUp(
    once: string | OnceOptions,
    operations: readonly Operation[],
    call: CallOptions,
  ): Promise<Pick<GuardedResult, 'revision' | 'first'>> {
    return await this.#withMarkers(once, operations, async (keys) => {
      const { revision, results } = await this.#read(keys, call);
      const marker = markerIn(results, keys);
      return { revision, ...(marker && { first: firstWriteOf(marker) }) };
    });
  }

  /**
   * Makes this store's further writes with the fence fail, although its key may still exist. Returns a function that
   * undoes the revocation.
   */
  revoke(fence: Fence): () => void {
    const name = nameOf(fence);
    this.#revokedFences.add(name);
    return () => void this.#revokedFences.delete(name);
  }

  /**
   * A revoked fence becomes one that no key matches. Its write is still sent, because its `once` id may show an earlier
   * success.
   */
  #unlessRevoked(fence: Fence): Fence {
    const isRevoked = this.#revokedFences.size > 0 && this.#revokedFences.has(nameOf(fence));
    return isRevoked ? { key: fence.key, revision: Number.MAX_SAFE_INTEGER } : fence;
  }

  #markerLeasesFor(keepMs: number | undefined): SharedLeases {
    const { minMs, periodMs } = lifetimeOf(keepMs);
    const grant = async (ttlMs: number): Promise<bigint> => (await this.#leases.unused({ ttlMs, keepAlive: false })).id;
    const leases = this.#markerLeases.get(minMs) ?? new SharedLeases(grant, this.#backend.clock, minMs, periodMs);
    this.#markerLeases.set(minMs, leases);
    return leases;
  }

  async #withMarkers<Result>(
    given: string | OnceOptions,
    operations: readonly Operation[],
    request: (keys: OnceKeys) => Promise<Result>,
  ): Promise<Result> {
    const once: OnceOptions & { readonly recordId?: string } = onceOptionsOf(given);
    // An undefined input counts too, because a request without a body differs from one that has a body.
    const digest = 'input' in once ? await digestOfInput(once.input) : undefined;
    const inputDigest = digest === undefined ? NO_INPUT : btoa(keyIdOf(digest)).slice(0, DIGEST_CHARS);
    const isPut = digest !== undefined || once.keepMs !== undefined;
    const record = {
      ...(once.recordId === undefined ? recordOf(once.id, operations) : recordOf(once.recordId, [])),
      inputDigest,
      isPut,
    };
    return await this.#markers.use(once.id, operations, (markers) => {
      // A plain id outside transact() needs no permission as a key. A user who may use both markers has it.
      const mayRead = isPut || once.recordId !== undefined || markers.length > 1;
      return request({ markers, digest, record: mayRead ? record : undefined });
    });
  }

  #read(keys: OnceKeys, call: CallOptions): Promise<TxnResult> {
    return this.#backend.txn({ success: readsOf(keys) }, call);
  }

  /** Runs a transaction unless one of its markers exists, and puts the first marker in the same revision. */
  async #runOnce(transaction: Transaction, context: OnceContext, remaining: () => Bounds): Promise<GuardedResult> {
    const { compare, success, failure, note } = transaction;
    const { markers, record, lease, recordLease, fence } = context;
    const marked = (text: string): readonly Operation[] => [
      ...markers.slice(0, 1).map((marker) => op.put(marker, text, { lease })),
      ...(record?.isPut
        ? [op.put(record.key, record.keysDigest + record.inputDigest + text, { lease: recordLease })]
        : []),
    ];
    const noted = marked(`${TRUE}${typeof note?.text === 'string' ? note.text : ''}`);
    const ifTrue = note?.when === undefined ? noted : [op.txn([note.when], noted, marked(TRUE))];
    // Record the `once` id in the transaction's failure branch only if that branch modifies keys. A branch that only
    // reads is safe to repeat.
    const ifFalse = failure.some(isWrite) ? marked(FALSE) : [];

    const guarded = this.#extendedPuts.txn(
      {
        compare: [
          ...[...markers, ...(record ? [record.key] : [])].map((key) => when.absent(key)),
          ...(fence === undefined ? [] : fenceConditions(fence)),
        ],
        success: [op.txn(compare, [...ifTrue, ...success], [...ifFalse, ...failure])],
        failure: readsOf(context),
      },
      remaining(),
      typeof note?.text === 'object' ? { in: noted, of: note.text } : undefined,
    );

    const { revision: now, results } = await guarded.catch(async (error: unknown) => {
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
      // This may be a retry that is invalid only because the first attempt succeeded. Before reporting the error, look
      // for the marker key that a successful attempt leaves for its `once` id.
      const lookup = await this.#read(context, remaining());
      if (markerIn(lookup.results, context) !== undefined) return lookup;
      throw error;
    });

    const inner = nestedResultOf(results, now);
    if (inner !== undefined) {
      return { ...inner, results: inner.results.slice((inner.succeeded ? ifTrue : ifFalse).length) };
    }

    // The write was skipped for one of two reasons: its `once` id was already used, or the lock in its `fence` option
    // is lost. Check the `once` id first. A retry of a write that succeeded must not fail just because the lock has
    // since been released.
    const marker = markerIn(results, context) ?? lockLost();
    const first = firstWriteOf(marker);
    return { revision: first.revision, succeeded: decodeUtf8(marker.value).startsWith(TRUE), results: [], first };
  }
}

function firstWriteOf({ createRevision, value }: KeyValue): FirstWrite {
  return { revision: createRevision, note: decodeUtf8(value).slice(1), value: value.subarray(1) };
}

interface OnceKeys {
  readonly markers: readonly Uint8Array[];
  /** The digest of the write's input, if it has one. */
  readonly digest: Uint8Array | undefined;
  readonly record:
    | (ReturnType<typeof recordOf> & { readonly inputDigest: string; readonly isPut: boolean })
    | undefined;
}

interface OnceContext extends OnceKeys {
  /** The lease with which the marker keys expire. */
  readonly lease: bigint;
  readonly recordLease: bigint;
  readonly fence: Fence | undefined;
}

function readsOf({ markers, digest, record }: OnceKeys): readonly Operation[] {
  const inputs = digest === undefined ? [] : markers.map(inputKeyOf);
  return [...markers, ...inputs, ...(record ? [record.key] : [])].map((key) => op.get(key));
}

/** Returns the marker that readsOf() has found. Throws if the marker's write had another input, or other keys. */
function markerIn(results: readonly OperationResult[], { markers, digest, record }: OnceKeys): KeyValue | undefined {
  const found = results.map((result) => (result.kind === 'range' ? result.keyValues[0] : undefined));
  const stored = record && found.at(-1);
  if (record !== undefined && stored !== undefined) {
    const head = decodeUtf8(stored.value.subarray(0, 2 * DIGEST_CHARS));
    const inputs = [head.slice(DIGEST_CHARS), record.inputDigest];
    if (inputs[0] !== inputs[1] && !inputs.includes(NO_INPUT)) usedBefore('with another input');
    if (!head.startsWith(record.keysDigest)) usedBefore('for a write to other keys');
    return { ...stored, value: stored.value.subarray(2 * DIGEST_CHARS) };
  }

  const at = markers.findIndex((_, index) => found[index] !== undefined);
  const earlier = at < 0 ? undefined : found[markers.length + at];
  if (digest === undefined || earlier === undefined || keyIdOf(earlier.value) === keyIdOf(digest)) return found[at];
  return usedBefore('with another input');
}

function usedBefore(how: string): never {
  const advice = 'give each write its own id, and let a repetition write the same keys, or use transact()';
  const message = `this "once" id was already used ${how}, so nothing was written; ${advice}`;
  throw new StoreError('input-differs', 'rejected', message);
}

function nameOf({ key, revision }: Fence): string {
  return `${revision} ${typeof key === 'string' ? key : decodeUtf8(key)}`;
}

function fenceConditions({ key, revision }: Fence): readonly Condition[] {
  return [when.createRevision(key, '=', revision)];
}

function nestedResultOf([inner]: readonly OperationResult[], revision: number): GuardedResult | undefined {
  return inner?.kind === 'txn' ? { revision, succeeded: inner.succeeded, results: inner.results } : undefined;
}

function lockLost(): never {
  const message = 'the lock that fences this write is no longer held, so nothing was written; stop the work';
  throw new StoreError('lock-lost', 'rejected', message);
}

function isWrite({ requestRange }: Operation): boolean {
  return requestRange === undefined;
}
