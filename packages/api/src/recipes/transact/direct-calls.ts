/**
 * Observes the requests that a transaction's function sends outside the transaction. Each commits on its own, and causes a warning.
 *
 * No request is refused, because a mistake looks like a correct program: a helper may upgrade an old record, or a shared pool may run
 * another caller's task in the function's async context. But a function that always writes a key that it has read can never commit, and
 * would repeat that write until its deadline, so such a transaction is stopped.
 */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import { type Span, spanOf } from '../../arguments/key-order.js';
import { invalid } from '../../common/errors.js';
import { textOfId } from '../../common/key-texts.js';
import type { Backend, Operation } from '../../store/backend.js';
import { type AnyResult, type Observer, observersOf, watched } from '../../store/boundary.js';
import { spansChangedBy } from '../../store/markers.js';
import type { ReadSet } from './read-set.js';
import { warnOf } from './slips.js';

/** Limit on consecutive attempts that conflict with their own outside writes. With a shared pool, two in a row happen by chance. */
const DEFEATS_MAX = 3;

interface DirectWrite {
  changed: readonly Span[];
  /** Infinity until the response has come. */
  revision: number;
}

/** Tracks the requests that bypass `tx`, over all attempts of one transact() call. */
export class DirectCalls {
  readonly #backend: Backend;
  /** The latest attempt's writes outside the transaction. */
  #writes: DirectWrite[] = [];
  /** The number of consecutive attempts that conflicted with their own outside writes. */
  #defeats = 0;

  constructor(backend: Backend) {
    this.#backend = backend;
    if (observersOf(backend).length > 0) warnOf(backend, 'nested');
  }

  during<Result>(run: () => Promise<Result>): Promise<Result> {
    this.#writes = [];
    return watched(this.#backend, (request) => this.#notice(request), run);
  }

  /** Records an attempt that could not commit, and throws at SELF_CONFLICTS_MAX. */
  checkRepeatable(reads: ReadSet): void {
    const clash = this.#writes
      .flatMap(({ changed, revision }) => (revision > reads.revision ? changed : []))
      .find((span) => reads.guards(span));
    this.#defeats = clash === undefined ? 0 : this.#defeats + 1;
    if (clash === undefined || this.#defeats < DEFEATS_MAX) return;
    const cause = `the transaction's function writes ${textOfId(clash.start)} outside the transaction, and also reads it with tx`;
    throw invalid(
      `${cause}, so ${DEFEATS_MAX} attempts in a row could not commit. Those writes are not rolled back, and nothing was written through tx: write with tx, and pass tx to helpers`,
    );
  }

  #notice(request: MessageInit<TxnRequest>): ReturnType<Observer> {
    const { compare = [], success = [], failure = [] } = request;
    const changed = spansChangedBy([...success, ...failure]);
    // Report the last key, because the idempotency markers of `once` come before the caller's own keys.
    const last = changed.at(-1);
    if (last === undefined) {
      warnOf(this.#backend, 'read', spanOf(success[0]?.requestRange ?? compare[0] ?? {}).start);
      return undefined;
    }
    const write: DirectWrite = { changed, revision: Infinity };
    warnOf(this.#backend, 'write', last.start);
    this.#writes.push(write);
    return (result) => {
      write.revision = result.revision ?? Infinity;
      write.changed = spansChangedBy(appliedBy(request, result));
    };
  }
}

/** Returns the operations that have run, without the deletions that have found nothing. */
function appliedBy({ success = [], failure = [] }: MessageInit<TxnRequest>, sent: AnyResult): readonly Operation[] {
  if (sent.deleted === 0) return [];
  return (sent.succeeded === false ? failure : success).flatMap((operation, at) => {
    const result = sent.results?.[at];
    if (result?.kind === 'txn') return appliedBy(operation.requestTxn ?? {}, result);
    return result?.kind === 'delete' && result.deleted === 0 ? [] : [operation];
  });
}
