/**
 * Reconstructs the terms of any member's log from its last entry alone.
 *
 * Logs that agree on one entry agree on all earlier ones (Raft paper 5.3). So it is enough to know, for each term, the
 * entry that its leader had last when it was elected. The leader's request for votes names that entry.
 */

export interface Position {
  readonly index: number;
  readonly term: number;
}

/** The term of the entries that a cluster is bootstrapped with. */
const FIRST_TERM = 1;
const TERMS_KEPT = 1000;

export class LogTerms {
  /** For each term, the entry before its first one. */
  readonly #entryBeforeTerm = new Map<number, Position>([[FIRST_TERM, { index: 0, term: 0 }]]);

  recordElection(term: number, last: Position): void {
    this.#entryBeforeTerm.set(term, last);
    for (const old of this.#entryBeforeTerm.keys()) {
      if (this.#entryBeforeTerm.size > TERMS_KEPT) this.#entryBeforeTerm.delete(old);
    }
  }

  /**
   * Returns the term at `index` of the log that ends with `last`. Undefined if that log has no such entry, or its term
   * is not known.
   */
  termAt(last: Position, index: number): number | undefined {
    if (index < 1) return undefined;
    for (let end: Position | undefined = last; end !== undefined && index <= end.index; ) {
      const before = this.#entryBeforeTerm.get(end.term);
      if (index === end.index || (before !== undefined && index > before.index)) return end.term;
      end = before;
    }
    return undefined;
  }

  /** Returns up to `count` entries from the end of the log, oldest first. */
  tail(last: Position, count: number): readonly Position[] {
    const indexes = Array.from({ length: count }, (_, offset) => last.index - count + 1 + offset);
    return indexes.flatMap((index) => {
      const term = this.termAt(last, index);
      return term === undefined ? [] : [{ index, term }];
    });
  }

  /**
   * Counts the entries at the end of the log `before` that the log `after` has replaced with those of a later leader.
   */
  countReplaced(before: Position, after: Position): number {
    if (after.term <= before.term) return 0;
    let { index } = before;
    for (; index > 0; index -= 1) {
      const [was, is] = [this.termAt(before, index), this.termAt(after, index)];
      if (was === undefined || (is === undefined && index <= after.index)) return 0;
      if (was === is) break;
    }
    return before.index - index;
  }
}
