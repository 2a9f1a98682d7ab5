/**
 * Judges the requests that a transaction's function sends past `tx`. They never join the transaction, because a program may rely on their
 * committing alone.
 *
 * A direct write of a key that the function reads fails the function's commit, so it may be repeated until the deadline. But it may be
 * right: a login counts a wrong password and throws, or a function creates a missing key. So it is sent in one run, and refused in the next.
 *
 * A checkout reads a balance, and calls a helper that pays with a transaction of its own. That write is refused in the first run already.
 */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import { overlaps, type Span, spanOf } from '../../arguments/key-order.js';
import { invalid } from '../../common/errors.js';
import { textOfId } from '../../common/key-texts.js';
import type { Backend, Operation } from '../../store/backend.js';
import { type AnyResult, IS_WATCHING_COSTLY, type Observer, observersOf, watched } from '../../store/boundary.js';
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
}

/** The direct requests of all runs of one call. */
export class DirectCalls {
  readonly #backend: Backend;
  readonly #source: string;
  #runs = 0;
  /** The direct writes of the newest run. */
  #writes: DirectWrite[] = [];
  /** The direct writes that have failed the commit of an earlier run. */
  #clashes: readonly Span[] = [];
  #hasUnwatchedRun = false;
  #hasNested = false;

  constructor(backend: Backend, work: (...given: never[]) => unknown) {
    this.#backend = backend;
    this.#source = IS_WATCHING_COSTLY ? Function.prototype.toString.call(work) : '';
    for (const outer of observersOf(backend)) outer.noteNested();
  }

  during<Result>(reads: ReadSet, run: () => Promise<Result>): Promise<Result> {
    this.#runs += 1;
    this.#writes = [];
    if (IS_WATCHING_COSTLY && this.#runs === 1) {
      const clean = cleanRuns.get(this.#source) ?? 0;
      this.#hasUnwatchedRun = clean >= CLEAN_RUNS;
      if (this.#hasUnwatchedRun) return run();
      if (cleanRuns.size >= FUNCTIONS_MAX) cleanRuns.clear();
      cleanRuns.set(this.#source, clean + 1);
    }
    const noteNested = (): void => {
      this.#hasNested = true;
      warnOf(this.#backend, 'nested');
    };
    return watched(this.#backend, { notice: (request) => this.#notice(request, reads), noteNested }, run);
  }

  /** Throws if this is the second run whose own direct write has caused its conflict. */
  checkRepeatable(reads: ReadSet): void {
    const clashes = this.#writes
      .flatMap(({ changed, revision }) => (revision > reads.revision ? changed : []))
      .filter((span) => reads.guards(span));
    if (clashes[0] === undefined) return;
    if (this.#clashes.length > 0) throw repeated(clashes[0]);
    this.#clashes = clashes;
  }

  /** Throws if a direct write must not be sent. */
  #checkWrite(changed: readonly Span[], reads: ReadSet): void {
    const guarded = changed.find((span) => reads.guards(span));
    const earlier = this.#clashes.find(
      (clash) => guarded !== undefined || changed.some((span) => overlaps(span, clash)),
    );
    if (earlier !== undefined) throw repeated(earlier);
    if (guarded === undefined || !(this.#hasNested || this.#hasUnwatchedRun)) return;
    const cause = `a transaction's function has read ${textOfId(guarded.start)}, so a write past tx would fail its commit`;
    const doubt = this.#runs > 1 ? ', but an earlier run of the function may have made it' : '';
    throw invalid(
      `${cause}. This write was not sent${doubt}: ${ADVICE}. If it should commit alone, read with guard: false`,
    );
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
    if (!needsAbsence(request)) this.#checkWrite(changed, reads);
    const write: DirectWrite = { changed, revision: Infinity };
    warnOf(this.#backend, 'write', last.start);
    this.#writes.push(write);
    return (result) => {
      write.revision = result.revision ?? Infinity;
      write.changed = spansChangedBy(appliedBy(request, result));
    };
  }
}

function repeated({ start }: Span): Error {
  const cause = `the transaction's function has written ${textOfId(start)} past tx, and has also read it with tx`;
  return invalid(`${cause}, so it cannot commit. That write stays, and nothing was written through tx: ${ADVICE}`);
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
