/**
 * Judges the requests that a transaction's function sends past `tx`. They never join the transaction, because a program may rely on their
 * committing alone.
 *
 * A checkout reads a balance, and calls a helper that pays with a transaction of its own. That payment fails the checkout's commit, so the
 * checkout would run and pay again until its deadline. Such a write is refused. All other requests cause a warning.
 */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import { type Span, spanOf } from '../../arguments/key-order.js';
import { invalid } from '../../common/errors.js';
import { textOfId } from '../../common/key-texts.js';
import type { Backend, Operation } from '../../store/backend.js';
import {
  type AnyResult,
  IS_WATCHING_COSTLY,
  isWatched,
  type Observer,
  observersOf,
  watched,
} from '../../store/boundary.js';
import { spansChangedBy } from '../../store/markers.js';
import type { ReadSet } from './read-set.js';
import { warnOf } from './slips.js';

/** Where watching is costly, a function's first runs are no longer watched after this many in a row without a direct write. */
const CLEAN_RUNS = 100;
/** The most functions that are counted. A program may generate functions without end. */
const FUNCTIONS_MAX = 10_000;
const ADVICE = 'write it with tx, and pass tx to helpers';

/** For the source text of each function, the number of its runs since its last direct write. Each call has a new closure of that text. */
const cleanRuns = new Map<string, number>();

interface DirectWrite {
  changed: readonly Span[];
  /** Infinity until the response has come. */
  revision: number;
  readonly isCreation: boolean;
}

/** The direct requests of all runs of one call. */
export class DirectCalls {
  readonly #backend: Backend;
  readonly #source: string;
  #runs = 0;
  /** The direct writes of the newest run. */
  #writes: DirectWrite[] = [];
  #hasCreationConflicted = false;

  constructor(backend: Backend, work: (...given: never[]) => unknown) {
    this.#backend = backend;
    this.#source = IS_WATCHING_COSTLY ? Function.prototype.toString.call(work) : '';
    if (isWatched() && observersOf(backend).length > 0) warnOf(backend, 'nested');
  }

  during<Result>(reads: ReadSet, run: () => Promise<Result>): Promise<Result> {
    this.#runs += 1;
    this.#writes = [];
    if (IS_WATCHING_COSTLY && this.#runs === 1) {
      const clean = cleanRuns.get(this.#source) ?? 0;
      if (clean >= CLEAN_RUNS) return run();
      if (cleanRuns.size >= FUNCTIONS_MAX) cleanRuns.clear();
      cleanRuns.set(this.#source, clean + 1);
    }
    return watched(this.#backend, { notice: (request) => this.#notice(request, reads) }, run);
  }

  /** Throws if the run has caused its own conflict, by a direct write of a key that it has read afterwards at the older revision. */
  checkRepeatable(reads: ReadSet): void {
    const mayHaveCreated = !this.#hasCreationConflicted;
    for (const { changed, revision, isCreation } of this.#writes) {
      const clash = revision > reads.revision ? changed.find((span) => reads.guards(span)) : undefined;
      if (clash === undefined) continue;
      this.#hasCreationConflicted = true;
      if (isCreation && mayHaveCreated) continue;
      const cause = `the transaction's function has written ${textOfId(clash.start)} past tx, and has also read it with tx`;
      throw invalid(`${cause}, so it cannot commit. That write stays, and nothing was written through tx: ${ADVICE}`);
    }
  }

  #notice(request: MessageInit<TxnRequest>, reads: ReadSet): ReturnType<Observer['notice']> {
    const { compare = [], success = [], failure = [] } = request;
    const changed = spansChangedBy([...success, ...failure]);
    // The markers of `once` come before the caller's own keys.
    const last = changed.at(-1);
    if (last === undefined) {
      warnOf(this.#backend, 'read', spanOf(success[0]?.requestRange ?? compare[0] ?? {}).start);
      return undefined;
    }
    cleanRuns.delete(this.#source);
    const write: DirectWrite = { changed, revision: Infinity, isCreation: needsAbsence(request) };
    const clash = write.isCreation ? undefined : changed.find((span) => reads.guards(span));
    if (clash !== undefined) {
      const cause = `a transaction's function has read ${textOfId(clash.start)}, so a write past tx would repeat it without end`;
      const earlier = this.#runs > 1 ? ', but an earlier run of the function may have made it' : '';
      throw invalid(`${cause}. This write was not sent${earlier}: ${ADVICE}`);
    }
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

/** Whether a write applies only while a key is missing, as with create() and `once`. The next run then writes nothing, and can commit. */
function needsAbsence({ compare = [], success = [] }: MessageInit<TxnRequest>): boolean {
  // A fence, and a value that the client computes, wrap the write in another transaction.
  const inner = success.length === 1 ? success[0]?.requestTxn : undefined;
  if (inner !== undefined && needsAbsence(inner)) return true;
  return compare.some(
    ({ result, createRevision, modRevision }) =>
      result === 'EQUAL' && (createRevision === 0 || (modRevision === 0 && compare.length === 1)),
  );
}
