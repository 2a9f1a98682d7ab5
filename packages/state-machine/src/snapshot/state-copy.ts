/**
 * Reads a snapshot stream without building a store from it. StateSummary hashes the state, and StateCopy writes a copy
 * of the stream. Both need little memory, even for a large state.
 */

import { view } from '@quorate/common/byte-reader';
import { LeaseRows, NO_ROW } from '../keyspace/lease-rows.js';
import { RECORD_MORE } from '../keyspace/record.js';
import { NO_AUTH } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import type { LeaseId, LeaseInfo } from '../model/types.js';
import { NO_DATE_ENTRIES } from '../write/revision-dates.js';
import { encodeStateHeader, encodeStateTrailer, type StateHeader } from './snapshot.js';
import type { PlainEntry, StateSink, VersionItem } from './state-reader.js';

const EMPTY: Uint8Array = new Uint8Array(0);

/** A StateSink that passes a snapshot's encoded entries to emit(), and can compact them on the way. */
abstract class EntrySink implements StateSink {
  revision = 1;
  compactRevision = 0;
  /** Number of live keys. */
  keys = 0;
  protected entries = 0;
  /** Whether to drop the entries that a compaction at `revision` would remove. */
  protected isCompacting = false;
  readonly #leases: LeaseRows;
  /** Pending output: the bytes of this array from #start up to #end. */
  #source: Uint8Array = EMPTY;
  #start = 0;
  #end = 0;

  constructor(platform: Platform) {
    this.#leases = new LeaseRows(platform);
  }

  abstract header(...header: Parameters<StateSink['header']>): void;

  /** Receives the output. `piece` is valid only during the call. */
  protected abstract emit(piece: Uint8Array): void;

  lease(lease: LeaseInfo, _source: Uint8Array, _start: number, _end: number): void {
    this.#leases.add(lease);
  }

  hasLease(lease: LeaseId): boolean {
    return this.#leases.find(lease) !== NO_ROW;
  }

  get leases(): number {
    return this.#leases.size;
  }

  version(item: VersionItem, source: Uint8Array, start: number, recordStart: number, end: number): void {
    const isDropped = this.isCompacting && (!item.isNewest || (item.isDelete && item.modRevision < this.revision));
    if (isDropped) return;

    if (item.isNewest) {
      this.entries++;
      this.keys += item.isDelete ? 0 : 1;
    }

    const flags = source[recordStart] as number;
    if (!this.isCompacting || (flags & RECORD_MORE) === 0) {
      this.forward(source, start, end);
      return;
    }
    this.forward(source, start, recordStart);
    this.forward(Uint8Array.of(flags & ~RECORD_MORE), 0, 1);
    this.forward(source, recordStart + 1, end);
  }

  plain(_entry: PlainEntry, source: Uint8Array, start: number, end: number): void {
    this.entries++;
    this.keys++;
    this.forward(source, start, end);
  }

  protected forward(source: Uint8Array, start: number, end: number): void {
    if (source !== this.#source || start !== this.#end) {
      this.flush();
      this.#source = source;
      this.#start = start;
    }
    this.#end = end;
  }

  flush(): void {
    if (this.#end > this.#start) this.emit(view(this.#source, this.#start, this.#end));
    this.#source = EMPTY;
    this.#start = 0;
    this.#end = 0;
  }

  end(_trailer: Uint8Array): void {}
}

/** Computes the same hash as StateMachine.hash(), directly from a snapshot stream. */
export class StateSummary extends EntrySink {
  readonly #platform: Platform;
  hash = 0;

  constructor(platform: Platform) {
    super(platform);
    this.#platform = platform;
    this.isCompacting = true;
  }

  override header({ revision, compactRevision }: StateHeader): void {
    this.revision = revision;
    this.compactRevision = compactRevision;
  }

  protected override emit(piece: Uint8Array): void {
    this.hash = this.#platform.crc32(piece, this.hash);
  }
}

/**
 * Copies a snapshot stream for a new cluster: without the alarm CORRUPT, and optionally with its revision raised as by
 * StateMachine.raiseRevision().
 */
export class StateCopy extends EntrySink {
  readonly #platform: Platform;
  protected raiseBy: number;
  /** The copy's key for tokens, if it differs from the original's. */
  protected tokenKey: Uint8Array | undefined;
  /** Receives the stream in pieces. Each piece is valid only during the call. */
  readonly #write: (piece: Uint8Array) => void;
  #checksum = 0;
  /** Whether the original has the CORRUPT alarm. The copy drops it, because it refers to members of the old cluster. */
  hadAlarm = false;

  constructor(platform: Platform, raiseBy: number, write: (piece: Uint8Array) => void) {
    super(platform);
    this.#platform = platform;
    this.raiseBy = raiseBy;
    this.#write = write;
  }

  override header(...[header, auth, source, start, end]: Parameters<StateSink['header']>): void {
    this.isCompacting = this.raiseBy > 0;
    this.revision = header.revision + this.raiseBy;
    const { revision } = this;
    this.compactRevision = this.raiseBy === 0 ? header.compactRevision : revision;
    const alarms = header.alarms.filter(({ alarm }) => alarm !== 'corrupt');
    this.hadAlarm = alarms.length < header.alarms.length;

    if (this.#isVerbatimCopy) {
      // Copy the header verbatim: a stored snapshot may encode it differently.
      this.forward(source, start, end);
      return;
    }

    const revisionDates = this.raiseBy === 0 ? header.revisionDates : NO_DATE_ENTRIES;
    const changed = { ...header, alarms, revision, compactRevision: this.compactRevision, revisionDates };
    const authors = auth?.authors.blocks() ?? [];
    const { tokenKey } = this;
    const users = auth?.state ?? NO_AUTH;
    this.emit(encodeStateHeader(this.#platform, changed, tokenKey ? { ...users, tokenKey } : users, authors));
  }

  get #isVerbatimCopy(): boolean {
    return this.raiseBy === 0 && !this.hadAlarm && this.tokenKey === undefined;
  }

  override lease(lease: LeaseInfo, source: Uint8Array, start: number, end: number): void {
    super.lease(lease, source, start, end);
    this.forward(source, start, end);
  }

  override end(trailer: Uint8Array): void {
    this.flush();
    this.#write(
      this.#isVerbatimCopy ? trailer : encodeStateTrailer(this.#platform, this.entries, this.keys, this.#checksum),
    );
  }

  protected override emit(piece: Uint8Array): void {
    if (!this.#isVerbatimCopy) this.#checksum = this.#platform.crc32(piece, this.#checksum);
    this.#write(piece);
  }
}
