/**
 * Observes the requests that a transaction's function sends outside the transaction. Each commits on its own, and
 * causes a warning.
 *
 * No request is refused, because a mistake looks like a correct program: a helper may upgrade an old record, or a
 * shared pool may run another caller's task in the function's async context. But a function that always writes a key
 * that it has read can never commit, and would repeat that write until its deadline, so such a transaction is stopped.
 *
 * Only requests on the same store object are seen, and not those of a cache or `store.client`. A browser has no
 * AsyncLocalStorage, so it sees none, and a function that defeats its own commit repeats there until its deadline.
 */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import { type KeySpan, spanOf } from '@quorate/store/arguments/key-order';
import type { Backend, Operation } from '@quorate/store/backend/backend';
import {
  type AnyResult,
  type Observer,
  observersOf,
  runInTransactionScope,
} from '@quorate/store/backend/transaction-scope';
import { invalid } from '@quorate/store/common/errors';
import { textOfId } from '@quorate/store/common/key-texts';
import { spansChangedBy } from '@quorate/store/writes/once-markers';
import { warnOnce } from './mistakes.js';
import type { ReadSet } from './read-set.js';

/**
 * Limit on consecutive attempts that conflict with their own outside writes. With a shared pool, two in a row happen by
 * chance.
 */
const SELF_CONFLICTS_MAX = 3;

interface OutsideWrite {
  changed: readonly KeySpan[];
  /** Infinity until the response has come. */
  revision: number;
}

/** Tracks the requests that bypass `tx`, over all attempts of one transact() call. */
export class OutsideCallDetector {
  readonly #backend: Backend;
  /** The latest attempt's writes outside the transaction. */
  #writes: OutsideWrite[] = [];
  /** The number of consecutive attempts that conflicted with their own outside writes. */
  #selfConflicts = 0;

  constructor(backend: Backend) {
    this.#backend = backend;
    if (observersOf(backend).length > 0) warnOnce(backend, 'nested');
  }

  observe<Result>(run: () => Promise<Result>): Promise<Result> {
    this.#writes = [];
    return runInTransactionScope(this.#backend, (request) => this.#onRequest(request), run);
  }

  /** Records an attempt that could not commit, and throws at SELF_CONFLICTS_MAX. */
  checkRepeatable(reads: ReadSet): void {
    const clash = this.#writes
      .flatMap(({ changed, revision }) => (revision > reads.revision ? changed : []))
      .find((span) => reads.conflictsWith(span));
    this.#selfConflicts = clash === undefined ? 0 : this.#selfConflicts + 1;
    if (clash === undefined || this.#selfConflicts < SELF_CONFLICTS_MAX) return;
    const cause = `its function writes ${textOfId(clash.start)} outside the transaction, and also reads it with tx`;
    throw invalid(
      `the transaction failed to commit ${SELF_CONFLICTS_MAX} times in a row because ${cause}. ` +
        'Nothing was written through tx, but writes made outside the transaction are not rolled back. ' +
        'Use tx for all writes, including those in helper functions',
    );
  }

  #onRequest(request: MessageInit<TxnRequest>): ReturnType<Observer> {
    const { compare = [], success = [], failure = [] } = request;
    const changed = spansChangedBy([...success, ...failure]);
    // Report the last key, because the idempotency markers of `once` come before the caller's own keys.
    const last = changed.at(-1);
    if (last === undefined) {
      warnOnce(this.#backend, 'read', spanOf(success[0]?.requestRange ?? compare[0] ?? {}).start);
      return undefined;
    }

    const write: OutsideWrite = { changed, revision: Infinity };
    warnOnce(this.#backend, 'write', last.start);
    this.#writes.push(write);
    return (result) => {
      write.revision = result.revision ?? Infinity;
      write.changed = spansChangedBy(appliedOperations(request, result));
    };
  }
}

/** Returns the operations that have run, without the deletions that have found nothing. */
function appliedOperations(
  { success = [], failure = [] }: MessageInit<TxnRequest>,
  sent: AnyResult,
): readonly Operation[] {
  if (sent.deleted === 0) return [];
  return (sent.succeeded === false ? failure : success).flatMap((operation, at) => {
    const result = sent.results?.[at];
    if (result?.kind === 'txn') return appliedOperations(operation.requestTxn ?? {}, result);
    return result?.kind === 'delete' && result.deleted === 0 ? [] : [operation];
  });
}
