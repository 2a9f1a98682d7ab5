/**
 * The replicated log in memory, and the indexes that move along it (Raft paper 5.3).
 *
 *      compacted      applied    handed to apply      commit                  last
 *          |             |              |               |                      |
 *     -----+-------------+--------------+---------------+----------------------+
 *      gone|  entries in memory                                                |
 *          +--------------------------------+-----------------+----------------+
 *                                       persisted       handed to write
 *
 * Invariants, which checkState() asserts:
 * - compacted <= applied <= handedToApply <= commit <= last, and persisted <= handedToWrite <= last;
 * - indexes are contiguous and terms never decrease;
 * - nothing at or below commit is ever replaced [B50] [B44];
 * - commit and applied never go back [B19].
 *
 * `commit` may pass `persisted`: a quorum of other members can commit an entry that this member has not written yet.
 *
 * Applied entries are final, so they are stored in a compact form (packed-entries.ts). Unapplied entries are objects in
 * an array. When an entry is applied, its slot at the front of that array is cleared. The cleared slots are removed
 * only once they make up half of the array, so each entry moves at most once on average.
 */
import { assert, assertionFailed } from '@quorate/common/assert';
import { LostEntriesError } from '../common/lost-entries.js';
import type { EntryList } from '../common/stored-raft.js';
import type { Entry, EntryType, HardState, SnapshotMetadata } from '../common/types.js';
import { PackedEntries } from './packed-entries.js';
import { type PendingLogWrite, WriteQueue } from './writes.js';

const NO_ENTRIES: readonly Entry[] = Object.freeze([]);
const NO_DATA = new Uint8Array(0);
/** Placeholder for array slots whose entries have moved to PackedEntries. */
const CLEARED_SLOT: Entry = Object.freeze({ index: 0, term: 0, type: 'normal', data: NO_DATA });
/** Minimum number of unused slots at the front of the entries array before the array is shrunk. */
const CLEARED_SLOTS_MIN = 1_024;

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export class RaftLog {
  readonly writes: WriteQueue = new WriteQueue();
  compactedIndex: number;
  compactedTerm: number;
  lastIndex: number;
  lastTerm: number;
  /** Highest index known to be committed. */
  commit: number;
  /** Highest applied index. */
  applied: number;
  /** Highest index that Raft has asked its caller to apply, either as a committed entry or as part of a snapshot. */
  handedToApply: number;
  /** Highest index that Raft has asked its caller to write to disk. */
  handedToWrite: number;
  /**
   * Highest durable index. It can be below compactedIndex after a snapshot is installed, until the log on disk has
   * recorded that snapshot.
   */
  persistedIndex: number;
  /** The entries that are applied but not compacted yet. */
  #packed: PackedEntries;
  /** The entries that are not applied yet. The first one is at array index `#head`. */
  #entries: Entry[];
  #head = 0;
  /** See RaftConfig.entryBytesMin. */
  readonly #entryBytesMin: number;

  constructor(compacted: LogPosition, entries: EntryList, applied: number, commit: number, entryBytesMin = 0) {
    this.#entryBytesMin = entryBytesMin;
    this.compactedIndex = compacted.index;
    this.compactedTerm = compacted.term;
    this.#packed = new PackedEntries(compacted.index);
    this.lastIndex = compacted.index + entries.length;
    this.lastTerm = entries.at(-1)?.term ?? compacted.term;

    // A crash may lose unacknowledged entries, but the recovered log must still reach the state machine's applied
    // index. Stop the member if the applied index lies outside the log [B41] [B65].
    assert(
      compacted.index <= applied && applied <= this.lastIndex,
      () => `applied ${applied} is outside of the log (${compacted.index}, ${this.lastIndex}]`,
    );

    this.#entries = [];
    let previous = compacted;
    for (const entry of entries) {
      assert(
        entry.index === previous.index + 1 && entry.term >= previous.term,
        () => `entry ${entry.index}@${entry.term} follows ${previous.index}@${previous.term}`,
      );
      previous = entry;
      if (entry.index <= applied) this.#packed.push(entry);
      else this.#entries.push(entry);
    }

    this.applied = applied;
    this.handedToApply = applied;
    // The commit index read from disk may need correcting:
    // - It is too high if it reached the disk before the entries did.
    // - It is too low if the log's configuration entries prove that more is committed (see #provenCommit).
    this.commit = Math.max(applied, Math.min(commit, this.lastIndex));
    this.commit = Math.max(this.commit, this.#provenCommit());
    this.handedToWrite = this.lastIndex;
    this.persistedIndex = this.lastIndex;
  }

  get firstIndex(): number {
    return this.compactedIndex + 1;
  }

  /** The entry at `index`, which must be in memory. Applied entries are unpacked into a new object. */
  entry(index: number): Entry {
    return index <= this.#packed.lastIndex
      ? (this.#packed.entries(index, index)[0] as Entry)
      : this.#unappliedEntry(index);
  }

  type(index: number): EntryType {
    return index <= this.#packed.lastIndex ? this.#packed.type(index) : this.#unappliedEntry(index).type;
  }

  #dataBytes(index: number): number {
    return index <= this.#packed.lastIndex ? this.#packed.dataBytes(index) : this.#unappliedEntry(index).data.length;
  }

  /** The size that batch limits use for an entry: its data size, but at least entryBytesMin. */
  #weight(index: number): number {
    return Math.max(this.#dataBytes(index), this.#entryBytesMin);
  }

  #unappliedEntry(index: number): Entry {
    const entry = this.#entries[this.#slot(index)];
    return (
      entry ??
      assertionFailed(`entry ${index} is outside of the log's range (${this.compactedIndex}, ${this.lastIndex}]`)
    );
  }

  #slot(index: number): number {
    return this.#head + index - this.#packed.lastIndex - 1;
  }

  /**
   * Returns the term at `index`, or undefined if the index is out of range. The term of the last compacted entry is
   * retained, so that log comparisons work even if a snapshot has emptied the log [B39].
   */
  termAt(index: number): number | undefined {
    if (index === this.compactedIndex) return this.compactedTerm;
    if (index < this.compactedIndex || index > this.lastIndex) return undefined;
    return index <= this.#packed.lastIndex ? this.#packed.term(index) : this.#unappliedEntry(index).term;
  }

  matches(index: number, term: number): boolean {
    return this.termAt(index) === term;
  }

  /** Compares logs by last term, and by length only if the terms are equal (Raft paper 5.4.1) [B18]. */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** Appends the leader's own entry. */
  append(entry: Entry): void {
    if (!(entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm && Number.isSafeInteger(entry.index))) {
      assertionFailed(
        `cannot append entry ${entry.index}@${entry.term} after entry ${this.lastIndex}@${this.lastTerm}`,
      );
    }
    this.#entries.push(entry);
    this.lastIndex = entry.index;
    this.lastTerm = entry.term;
  }

  /**
   * Appends a leader's entries at a follower. Returns false if the log has no entry with `previousIndex` and
   * `previousTerm`.
   *
   * Skips entries that the log already has, so that a delayed append cannot truncate newer entries [B4]. At the first
   * conflicting entry, truncates the log and appends the remaining entries.
   */
  tryAppend(previousIndex: number, previousTerm: number, entries: readonly Entry[]): boolean {
    if (!this.matches(previousIndex, previousTerm)) return false;
    for (let offset = 0; offset < entries.length; offset++) {
      const entry = entries[offset] as Entry;
      if (this.matches(entry.index, entry.term)) continue;
      if (entry.index <= this.lastIndex) this.#truncateAfter(entry.index - 1);
      for (let rest = offset; rest < entries.length; rest++) this.append(entries[rest] as Entry);
      break;
    }
    return true;
  }

  #truncateAfter(index: number): void {
    assert(index >= this.commit, () => `truncation after ${index} would remove committed entries up to ${this.commit}`);
    assert(index >= this.#packed.lastIndex, () => `truncation after ${index} would remove applied entries`);
    this.lastTerm = this.termAt(index) as number;
    this.lastIndex = index;
    this.#entries.length = this.#slot(index + 1);
    this.handedToWrite = Math.min(this.handedToWrite, index);
    this.persistedIndex = Math.min(this.persistedIndex, index);
    this.writes.truncated(index);
  }

  /**
   * Finds the last position where this log could still match another member's log (Raft paper 5.3). `index` and `term`
   * describe an entry of the other log. The result is the last local entry whose index is at most `index` and whose
   * term is at most `term`.
   *
   * Leader and follower both call this method, so a mismatch costs one round trip per term instead of one per entry.
   *
   * A position before compactedIndex is returned with term 0, because its term is no longer known. The logs agree there
   * anyway, because compacted entries are committed.
   */
  lastPositionAtOrBelowTerm(index: number, term: number): LogPosition {
    let low = this.compactedIndex;
    let high = Math.min(index, this.lastIndex);
    if (high < low) return { index: high, term: 0 };
    if (this.compactedTerm > term) return { index: low - 1, term: 0 };
    // Binary search works because terms never decrease. Invariant: the result lies between `low` and `high`, inclusive.
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if ((this.termAt(middle) as number) <= term) low = middle;
      else high = middle - 1;
    }
    return { index: low, term: this.termAt(low) as number };
  }

  /**
   * Returns consecutive entries starting at `from`, up to a total of `bytesMax`. Each entry counts as at least
   * entryBytesMin. The first entry is included even if it exceeds the limit.
   */
  slice(from: number, bytesMax: number, to: number = this.lastIndex): readonly Entry[] {
    if (from > to) return NO_ENTRIES;
    let bytes = this.#weight(from);
    let end = bytesMax === Number.POSITIVE_INFINITY ? to : from;
    while (end < to) {
      bytes += this.#weight(end + 1);
      if (bytes > bytesMax) break;
      end++;
    }
    const packedTo = this.#packed.lastIndex;
    if (from > packedTo) return this.#entries.slice(this.#slot(from), this.#slot(end + 1));
    if (end <= packedTo) return this.#packed.entries(from, end);
    return this.#packed.entries(from, packedTo).concat(this.#entries.slice(this.#head, this.#slot(end + 1)));
  }

  /**
   * Raises the commit index, which never decreases and never exceeds the last index [B43].
   *
   * Throws a LostEntriesError if the log ends before `index`. A leader never sends a commit index beyond the entries
   * that this member has acknowledged. A shorter log therefore means that this member's disk has lost entries.
   */
  commitTo(index: number): boolean {
    if (index <= this.commit) return false;
    if (index > this.lastIndex) throw LostEntriesError.here(index, this.lastIndex);
    this.commit = index;
    return true;
  }

  /**
   * True if there are committed entries to apply, and the application has finished applying the previous batch [B58].
   */
  get hasEntriesToApply(): boolean {
    return this.handedToApply < this.commit && this.applied === this.handedToApply;
  }

  takeEntriesToApply(bytesMax: number): readonly Entry[] {
    if (!this.hasEntriesToApply) return NO_ENTRIES;
    const page = this.slice(this.handedToApply + 1, bytesMax, this.commit);
    this.handedToApply += page.length;
    return page;
  }

  /**
   * Rewinds `handedToApply`, so that the next Ready again contains the entries that the application has not applied.
   */
  takeBackUnapplied(): void {
    this.handedToApply = this.applied;
  }

  /** Advances the applied index. Ignores an index that an installed snapshot already covers [B19]. */
  appliedTo(index: number): void {
    if (index <= this.applied) return;
    assert(index <= this.handedToApply, () => `applied ${index} but only ${this.handedToApply} was handed out`);
    this.applied = index;
    this.#packTo(index);
  }

  #packTo(index: number): void {
    const count = index - this.#packed.lastIndex;
    for (let slot = this.#head; slot < this.#head + count; slot++) this.#packed.push(this.#entries[slot] as Entry);
    this.#entries.fill(CLEARED_SLOT, this.#head, this.#head + count);
    this.#head += count;
    if (this.#head >= CLEARED_SLOTS_MIN && this.#head * 2 >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  get hasEntriesToWrite(): boolean {
    return this.handedToWrite < this.lastIndex;
  }

  /**
   * Returns the entries that have not yet been passed to the application for writing to disk. Call trackWrite()
   * afterwards.
   */
  takeEntriesToWrite(): readonly Entry[] {
    const entries = this.slice(this.handedToWrite + 1, Number.POSITIVE_INFINITY);
    this.handedToWrite = this.lastIndex;
    return entries;
  }

  trackWrite(id: number, tick: number, hardState: HardState): void {
    this.writes.push({ id, tick, hardState, durableIndex: this.handedToWrite, othersTicks: undefined });
  }

  /** Marks as durable the disk writes of every output batch (Ready) up to this id. Returns the last of those writes. */
  persisted(id: number): PendingLogWrite | undefined {
    const write = this.writes.complete(id);
    if (write !== undefined) this.persistedIndex = Math.max(this.persistedIndex, write.durableIndex);
    return write;
  }

  /**
   * Discards all entries. The next entry will follow the last index of `snapshot`.
   *
   * Two conditions must hold:
   * - The snapshot is ahead of the commit index.
   * - The log does not contain the snapshot's last entry.
   *
   * Without them, the reset could discard entries that the leader has already counted towards a quorum [B5] [B64].
   */
  reset(snapshot: SnapshotMetadata): void {
    assert(
      snapshot.index > this.commit && !this.matches(snapshot.index, snapshot.term),
      () => `reset to ${snapshot.index}@${snapshot.term} would drop a matching log`,
    );

    // A disk write of the discarded entries may still be in flight. When it completes, that write must not advance
    // persistedIndex past the commit index.
    this.persistedIndex = Math.min(this.persistedIndex, this.commit);
    this.writes.truncated(this.commit);

    this.#packed = new PackedEntries(snapshot.index);
    this.#entries = [];
    this.#head = 0;
    this.compactedIndex = snapshot.index;
    this.compactedTerm = snapshot.term;
    this.lastIndex = snapshot.index;
    this.lastTerm = snapshot.term;

    this.commit = snapshot.index;
    this.applied = snapshot.index;
    this.handedToApply = snapshot.index;
    this.handedToWrite = snapshot.index;
  }

  /** Drops applied, durable entries up to `index`. Keeps the term of the last dropped entry. */
  compact(index: number): void {
    const target = Math.min(index, this.applied, this.persistedIndex);
    if (target <= this.compactedIndex) return;
    this.compactedTerm = this.termAt(target) as number;
    this.#packed.dropTo(target);
    this.compactedIndex = target;
  }

  /** Returns the total data size, in bytes, of the entries from index `after + 1` through index `to`. */
  bytesBetween(after: number, to: number): number {
    return this.#sumBetween(after, to, 0);
  }

  /** Like bytesBetween(), but each entry counts as at least entryBytesMin bytes. */
  weightBetween(after: number, to: number): number {
    return this.#sumBetween(after, to, this.#entryBytesMin);
  }

  #sumBetween(after: number, to: number, bytesMin: number): number {
    let bytes = 0;
    for (let index = after + 1; index <= to; index++) bytes += Math.max(this.#dataBytes(index), bytesMin);
    return bytes;
  }

  /**
   * Lower bound on the commit index, inferred from the log's configuration entries; 0 if they prove nothing.
   *
   * A leader appends a configuration entry only after the previous one is committed. So the second-to-last one must be
   * committed.
   */
  #provenCommit(): number {
    const newest = this.configEntryBetween(this.commit, this.lastIndex);
    return newest === 0 ? 0 : this.configEntryBetween(this.commit, newest - 1);
  }

  /** Index of the last configuration entry in (after, to]; 0 if there is none. */
  configEntryBetween(after: number, to: number): number {
    for (let index = to; index > after; index--) {
      if (this.type(index) === 'config') return index;
    }
    return 0;
  }
}
