/**
 * Transactions as functions. The function reads at one revision, and its writes are collected. The commit is an
 * ordinary transaction of the store, whose conditions say that nothing read has changed since. It is then as if the
 * whole function had run at the commit's revision.
 */

import { messageOf } from '@quorate/common/message-of';
import { pluralize } from '@quorate/common/plural';
import { checks } from '@quorate/store/arguments/store-checks';
import { op } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { type Bounds, bounded, shareDeadline, withBucketWait } from '@quorate/store/common/bounds';
import { invalid, isTooLarge, StoreError, withDetail } from '@quorate/store/common/errors';
import { jsonOf } from '@quorate/store/common/json';
import { formatNameList, textOfId } from '@quorate/store/common/key-texts';
import { CONFLICT, isOutOfTime, type OptimisticWrite } from '@quorate/store/contention/contention';
import { COMMIT_CHECKS, type CommitOptions } from '@quorate/store/kv/txn';
import { type OnceOptions, onceOptionsOf } from '@quorate/store/writes/once-option';
import { withRefusedKey } from '@quorate/store/writes/refused-keys';
import type { GuardedResult, Guards, Transaction } from '@quorate/store/writes/writes';
import { KeyUses } from './mistakes.js';
import { OutsideCallDetector } from './outside-calls.js';
import { ReadSet } from './read-set.js';
import { Tx } from './tx.js';
import { WriteSet } from './write-set.js';

export interface TransactOptions extends CommitOptions {
  /**
   * Idempotency key. For at least ten minutes, or `keepMs`, after a call has written, every transact() with this id
   * returns that call's result from its JSON, and does not run its function. The keys play no part, so each step of a
   * request needs an id of its own.
   */
  readonly once?: string | OnceOptions | undefined;
}

type Work<Result> = (tx: Tx) => Result | PromiseLike<Result>;

/** The deadline at a store that has no default of its own. */
const DEADLINE_MS = 10_000;
const UNAWAITED_READ_MESSAGE =
  "the transaction's function returned before one of its reads finished, so nothing was written through tx: await every read and update";
const OUTCOME_UNKNOWN_ADVICE =
  'the transaction may have committed, so retry it only if both calls have the same `once` id';

/** Implements Store.transact(). */
export async function transact<Result>(
  store: BasicStore,
  given: Work<Result>,
  options?: TransactOptions,
): Promise<Result> {
  const work = checks.callback<Work<Result>>()('the function', given);
  const checked = checks.optionsOf('transact', options, COMMIT_CHECKS);
  const deadlineMs = checked.deadlineMs ?? BasicStore.backendOf(store).callTimeoutMs ?? DEADLINE_MS;
  const call = new TransactCall(store, work, { ...checked, deadlineMs });

  try {
    return await BasicStore.writesOf(store).contention.run(call);
  } catch (cause) {
    if (!isOutOfTime(cause, call.remaining()) || (cause as StoreError).outcome === 'unknown') throw cause;
    const message = `the transaction did not commit within ${deadlineMs} ms, so nothing was written through tx`;
    throw new StoreError('timeout', 'rejected', withBucketWait(BasicStore.backendOf(store), message), { cause });
  }
}

class TransactCall<Result> implements OptimisticWrite<Result> {
  readonly remaining: () => Bounds;
  readonly #store: BasicStore;
  readonly #work: Work<Result>;
  readonly #outsideCalls: OutsideCallDetector;
  readonly #guards: Guards;
  readonly #deadlineMs: number | undefined;
  /** The reads of the last three runs, newest first. The deadline may have cut the newest short. */
  #recentReadSets: readonly ReadSet[] = [];
  /**
   * The keys under which the `once` marker is stored: here the id itself, treated as a key. The written keys cannot
   * serve, because a second attempt may write other keys than the first, or none.
   */
  readonly #onceScope: Transaction['scope'];

  constructor(store: BasicStore, work: Work<Result>, options: TransactOptions) {
    const { fence } = options;
    const once = options.once === undefined ? undefined : onceOptionsOf(options.once);
    this.#store = store;
    this.#work = work;
    this.#outsideCalls = new OutsideCallDetector(BasicStore.backendOf(store));
    const named = once && { ...once, id: `transact ${once.id}`, recordId: once.id };
    this.#guards = { fence, once: named };
    this.#onceScope = once && [op.put(once.id, '')];
    this.#deadlineMs = options.deadlineMs;
    this.remaining = shareDeadline(store.clock, options);
  }

  async attempt(mayCommit: (names: readonly string[]) => boolean): Promise<Result | typeof CONFLICT> {
    // The function reads at the revision of this lookup, so it never sees the writes of an earlier call with its own
    // id.
    const { revision, first } = await this.#lookUpOnce();
    if (first !== undefined) return parseResult(first.note) as Result;

    const backend = BasicStore.backendOf(this.#store);
    const [reads, writes] = [new ReadSet(backend, this.remaining, revision, this.#recentReadSets[0]), new WriteSet()];
    this.#recentReadSets = [reads, ...this.#recentReadSets.slice(0, 2)];

    let ran: { readonly result: Result } & Pick<Transaction, 'success'>;
    try {
      ran = await this.#outsideCalls.observe(() =>
        bounded(this.#store.clock, this.remaining(), 'rejected', async () => ({
          result: await this.#run(new Tx(reads, writes, new KeyUses(backend))),
          success: await writes.operations(),
        })),
      );
    } catch (error) {
      if (reads.isCompacted) return this.#conflict(reads);
      throw error;
    }

    const { result, success } = ran;
    if (reads.isCompacted) return this.#conflict(reads);
    const note = this.#onceScope && {
      text: result === undefined ? '' : jsonOf('the result of a transaction with a "once" id', result),
    };
    // The first call returns what a repetition would, so that no bug shows only after a retry.
    const returned = note === undefined ? result : (parseResult(note.text) as Result);
    if (success.length === 0) return returned;
    if (!mayCommit(reads.contendedKeys((span) => writes.changes(span)))) return this.#conflict(reads);

    const commit = await this.#commit({
      compare: reads.conditions,
      success,
      failure: [],
      note,
      scope: this.#onceScope,
    });
    if (commit.first !== undefined) return parseResult(commit.first.note) as Result;
    return commit.succeeded ? returned : this.#conflict(reads);
  }

  #conflict(reads: ReadSet): typeof CONFLICT {
    this.#outsideCalls.checkRepeatable(reads);
    return CONFLICT;
  }

  contentionError(hotKey: string | undefined): StoreError {
    const message = `the transaction cannot commit within ${this.#deadlineMs} ms, so nothing was written through tx`;
    return new StoreError('conflict', 'rejected', `${message}: ${this.#describeConflict(hotKey)}`);
  }

  /**
   * Explains the conflict. A failed commit does not say which condition was false, so compare the reads of successive
   * attempts.
   */
  #describeConflict(hotKey: string | undefined): string {
    const runs = this.#recentReadSets;
    const changed = runs.slice(1).flatMap((earlier, at) => runs[at]?.changedSince(earlier) ?? []);
    if (hotKey !== undefined) changed.unshift(textOfId(hotKey));
    if (changed.length > 0) return `other writes keep changing ${formatNameList(changed)}`;
    if (runs.some(({ isCompacted }) => isCompacted)) return 'a compaction has discarded the revision that it read';
    return `another write has changed something that it read: ${formatNameList(runs.flatMap(({ guarded }) => guarded))}`;
  }

  async #run(tx: Tx): Promise<Result> {
    try {
      const result = await this.#work(tx);
      // A forgotten `await`, as in `forEach(async ...)`, would otherwise commit half of the writes.
      if (!Tx.end(tx)) throw invalid(UNAWAITED_READ_MESSAGE);
      Tx.checkUpdates(tx);
      return result;
    } finally {
      Tx.end(tx);
    }
  }

  async #lookUpOnce(): Promise<Pick<GuardedResult, 'revision' | 'first'>> {
    const { once } = this.#guards;
    if (once === undefined) return { revision: 0 };
    try {
      return await BasicStore.writesOf(this.#store).lookUp(once, this.#onceScope ?? [], this.remaining());
    } catch (cause) {
      if (!(cause instanceof StoreError) || cause.code !== 'permission-denied') throw cause;
      const advice =
        'the "once" id of a transaction is treated as a key, so it must start with a prefix that this user can read and write';
      throw new StoreError(cause.code, cause.outcome, `${cause.message}: ${advice}`, { cause });
    }
  }

  async #commit(transaction: Transaction): Promise<GuardedResult> {
    try {
      return await BasicStore.writesOf(this.#store).run(transaction, { ...this.#guards, ...this.remaining() });
    } catch (cause) {
      if (cause instanceof StoreError && cause.outcome === 'unknown' && isOutOfTime(cause, this.remaining())) {
        throw withDetail(cause, OUTCOME_UNKNOWN_ADVICE);
      }
      if (!isTooLarge(cause)) throw withRefusedKey(cause, transaction.success);
      const size = `it has ${pluralize(transaction.compare.length, 'read')} and ${pluralize(transaction.success.length, 'write')}`;
      const allowed =
        'by default 1.5 MiB, 1,024 reads and 1,024 writes (128 each on etcd and quorate-etcd, 16,384 each when embedded)';
      const message = `the transaction is too large (${messageOf(cause)}): ${size}; allowed: ${allowed}`;
      throw new StoreError('request-too-large', 'invalid', message, { cause });
    }
  }
}

function parseResult(note: string): unknown {
  return note === '' ? undefined : JSON.parse(note);
}
