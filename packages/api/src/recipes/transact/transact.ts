/**
 * Transactions as functions. The function reads at one revision, and its writes are collected. The commit is an ordinary transaction of the
 * store, whose conditions say that nothing read has changed since. It is then as if the whole function had run at the commit's revision.
 */
import { checks } from '../../arguments/kinds.js';
import { type Bounds, bounded, budget } from '../../common/bounds.js';
import { CONFLICT } from '../../common/contention.js';
import { invalid, isTooLarge, messageOf, StoreError } from '../../common/errors.js';
import { jsonOf } from '../../common/json.js';
import { BasicStore } from '../../store/basic-store.js';
import { op } from '../../store/operations.js';
import { COMMIT, type CommitOptions } from '../../store/txn.js';
import type { FirstWrite, GuardedResult, Guards, Transaction } from '../../store/writes.js';
import { ReadSet } from './read-set.js';
import { Tx } from './tx.js';
import { WriteSet } from './write-set.js';

type Work<Result> = (tx: Tx) => Result | PromiseLike<Result>;

/** The deadline at a store that has no default of its own. */
const DEADLINE_MS = 10_000;
const UNAWAITED =
  "the transaction's function has ended before one of its reads, so nothing was written: await every read";

/** Implements Store.transact(). */
export async function transact<Result>(
  store: BasicStore,
  given: Work<Result>,
  options?: CommitOptions,
): Promise<Result> {
  const work = checks.callback<Work<Result>>()('the function', given);
  const taken = checks.optionsOf('transact', options, COMMIT);
  const deadlineMs = taken.deadlineMs ?? BasicStore.backendOf(store).callTimeoutMs ?? DEADLINE_MS;
  const left = budget(store.clock, { ...taken, deadlineMs });
  const call = new TransactCall(store, work, taken, left);
  let conflicts = 0;
  try {
    return await BasicStore.writesOf(store).contention.run(left, async (mayCommit) => {
      const result = await call.attempt(mayCommit);
      if (result === CONFLICT) conflicts += 1;
      return result;
    });
  } catch (cause) {
    const isTimeout = cause instanceof StoreError && cause.code === 'timeout' && cause.outcome === 'rejected';
    // A timeout with time left is that of another call in the function. Timers may fire a moment early.
    if (!isTimeout || (left().deadlineMs ?? 0) > 5) throw cause;
    const message = `the transaction has not committed within ${deadlineMs} ms, so nothing was written`;
    if (conflicts === 0) throw new StoreError('timeout', 'rejected', message, { cause });
    throw new StoreError('conflict', 'rejected', `${message}: other writes have changed what it read`, { cause });
  }
}

class TransactCall<Result> {
  readonly #store: BasicStore;
  readonly #work: Work<Result>;
  readonly #guards: Guards;
  readonly #left: () => Bounds;
  /**
   * A second run may write other keys than the first, or none, so the record of `once` cannot belong to the written keys. It belongs to the
   * id, as if that were a key.
   */
  readonly #scope: Transaction['scope'];

  constructor(store: BasicStore, work: Work<Result>, { fence, once }: Guards, left: () => Bounds) {
    this.#store = store;
    this.#work = work;
    this.#guards = { ...(fence && { fence }), ...(once !== undefined && { once: `transact ${once}` }) };
    this.#scope = once === undefined ? undefined : [op.put(once, '')];
    this.#left = left;
  }

  async attempt(mayCommit: (names: readonly string[]) => boolean): Promise<Result | typeof CONFLICT> {
    // The function reads at the revision of this lookup, so it never sees the writes of an earlier call with its own id.
    const { revision, first } = await this.#lookUp();
    if (first !== undefined) return savedResultOf(first) as Result;
    const [reads, writes] = [new ReadSet(BasicStore.backendOf(this.#store), this.#left, revision), new WriteSet()];
    let ran: { readonly result: Result } & Pick<Transaction, 'success'>;
    try {
      ran = await bounded(this.#store.clock, this.#left(), 'rejected', async () => ({
        result: await this.#run(new Tx(reads, writes)),
        success: await writes.operations(),
      }));
    } catch (error) {
      if (reads.isCompacted) return CONFLICT;
      throw error;
    }
    const { result, success } = ran;
    if (reads.isCompacted) return CONFLICT;
    if (success.length === 0) return result;
    if (!mayCommit(reads.contended((span) => writes.changes(span)))) return CONFLICT;
    const note = this.#scope && { text: result === undefined ? '' : jsonOf('with once, the result', result) };
    const commit = await this.#commit({ compare: reads.conditions, success, failure: [], note, scope: this.#scope });
    if (commit.first !== undefined) return savedResultOf(commit.first) as Result;
    return commit.succeeded ? result : CONFLICT;
  }

  async #run(tx: Tx): Promise<Result> {
    try {
      const result = await this.#work(tx);
      // A forgotten `await`, as in `forEach(async ...)`, would otherwise commit half of the writes.
      if (!Tx.end(tx)) throw invalid(UNAWAITED);
      return result;
    } finally {
      Tx.end(tx);
    }
  }

  async #lookUp(): Promise<Pick<GuardedResult, 'revision' | 'first'>> {
    const { once } = this.#guards;
    if (once === undefined) return { revision: 0 };
    try {
      return await BasicStore.writesOf(this.#store).lookUp(once, this.#scope ?? [], this.#left());
    } catch (cause) {
      if (!(cause instanceof StoreError) || cause.code !== 'permission-denied') throw cause;
      const advice =
        'the once id of a transaction counts as a key, so begin it with a prefix that this user may read and write';
      throw new StoreError(cause.code, cause.outcome, `${cause.message}: ${advice}`, { cause });
    }
  }

  async #commit(transaction: Transaction): Promise<GuardedResult> {
    try {
      return await BasicStore.writesOf(this.#store).run(transaction, { ...this.#guards, ...this.#left() });
    } catch (cause) {
      if (!isTooLarge(cause)) throw cause;
      const size = `it has read ${transaction.compare.length} keys and ranges, and has ${transaction.success.length} writes`;
      const allowed =
        'by default 1.5 MiB, and 1,024 of each at a server, 128 at etcd and quorate-etcd, or 16,384 embedded';
      const message = `the transaction is too large (${messageOf(cause)}): ${size}; allowed: ${allowed}`;
      throw new StoreError('request-too-large', 'invalid', message, { cause });
    }
  }
}

function savedResultOf({ note }: FirstWrite): unknown {
  return note === '' ? undefined : JSON.parse(note);
}
