/**
 * Reads a snapshot stream without building a store from it. StateSummary hashes the state, and StateCopy writes a copy of the stream. Both
 * need little memory, even for a large state.
 */

import { view } from '../bytes/bytes.js';
import { RECORD_MORE } from '../keyspace/record.js';
import { NO_AUTH } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import type { LeaseId, LeaseInfo } from '../model/types.js';
import { encodeStateHeader, encodeStateTrailer, type StateHeader } from './snapshot.js';
import type { PlainEntry, StateSink, VersionItem } from './state-reader.js';

const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * Forwards encoded snapshot entries to a callback, and can compact them on the way.
 *
 * If `compactRevision` is set, the filter drops the entries that a compaction at that revision would remove. The input must then contain no
 * version newer than `compactRevision`.
 */
class EntryFilter {
  readonly #compactRevision: number | undefined;
  /** Output callback. `piece` is valid only during the call. */
  readonly #take: (piece: Uint8Array) => void;
  /** Pending output: the bytes of this array from #start up to #end. */
  #source: Uint8Array = EMPTY;
  #start = 0;
  #end = 0;
  entries = 0;
  live = 0;

  constructor(compactRevision: number | undefined, take: (piece: Uint8Array) => void) {
    this.#compactRevision = compactRevision;
    this.#take = take;
  }

  version(item: VersionItem, source: Uint8Array, start: number, recordStart: number, end: number): void {
    const compactRevision = this.#compactRevision;
    const isDropped =
      compactRevision !== undefined && (!item.isNewest || (item.isDelete && item.modRevision < compactRevision));
    if (isDropped) return;
    if (item.isNewest) {
      this.entries++;
      this.live += item.isDelete ? 0 : 1;
    }
    const flags = source[recordStart] as number;
    if (compactRevision === undefined || (flags & RECORD_MORE) === 0) {
      this.pass(source, start, end);
      return;
    }
    this.pass(source, start, recordStart);
    this.pass(Uint8Array.of(flags & ~RECORD_MORE), 0, 1);
    this.pass(source, recordStart + 1, end);
  }

  plain(source: Uint8Array, start: number, end: number): void {
    this.entries++;
    this.live++;
    this.pass(source, start, end);
  }

  pass(source: Uint8Array, start: number, end: number): void {
    if (source !== this.#source || start !== this.#end) {
      this.flush();
      this.#source = source;
      this.#start = start;
    }
    this.#end = end;
  }

  flush(): void {
    if (this.#end > this.#start) this.#take(view(this.#source, this.#start, this.#end));
    this.#source = EMPTY;
    this.#start = 0;
    this.#end = 0;
  }
}

/** A StateSink that passes each snapshot entry to an EntryFilter. */
abstract class EntrySink implements StateSink {
  readonly #leases: Set<LeaseId> = new Set();
  revision = 1;
  compactRevision = 0;
  protected abstract readonly filter: EntryFilter;

  abstract header(...header: Parameters<StateSink['header']>): void;

  lease({ lease }: LeaseInfo, _source: Uint8Array, _start: number, _end: number): void {
    this.#leases.add(lease);
  }

  hasLease(lease: LeaseId): boolean {
    return this.#leases.has(lease);
  }

  get leases(): number {
    return this.#leases.size;
  }

  /** Number of live keys. */
  get keys(): number {
    return this.filter.live;
  }

  version(item: VersionItem, source: Uint8Array, start: number, recordStart: number, end: number): void {
    this.filter.version(item, source, start, recordStart, end);
  }

  plain(_entry: PlainEntry, source: Uint8Array, start: number, end: number): void {
    this.filter.plain(source, start, end);
  }

  flush(): void {
    this.filter.flush();
  }

  end(_trailer: Uint8Array): void {}
}

/** Computes the same hash as Store.hash(), directly from a snapshot stream. */
export class StateSummary extends EntrySink {
  readonly #platform: Platform;
  protected override filter: EntryFilter;
  hash = 0;

  constructor(platform: Platform) {
    super();
    this.#platform = platform;
    this.filter = this.#hashed(0);
  }

  override header({ revision, compactRevision }: StateHeader): void {
    this.revision = revision;
    this.compactRevision = compactRevision;
    this.filter = this.#hashed(revision);
  }

  #hashed(revision: number): EntryFilter {
    return new EntryFilter(revision, (piece) => {
      this.hash = this.#platform.crc32(piece, this.hash);
    });
  }
}

/** Copies a snapshot stream, optionally raising its revision as Store.raiseRevision() would. */
export class StateCopy extends EntrySink {
  readonly #platform: Platform;
  readonly #raiseBy: number;
  /** Receives the stream in pieces. Each piece is valid only during the call. */
  readonly #write: (piece: Uint8Array) => void;
  protected override filter: EntryFilter;
  #checksum = 0;

  constructor(platform: Platform, raiseBy: number, write: (piece: Uint8Array) => void) {
    super();
    this.#platform = platform;
    this.#raiseBy = raiseBy;
    this.#write = write;
    this.filter = new EntryFilter(undefined, this.#pass);
  }

  override header(...[header, rights, source, start, end]: Parameters<StateSink['header']>): void {
    this.revision = header.revision + this.#raiseBy;
    if (this.#raiseBy === 0) {
      this.compactRevision = header.compactRevision;
      // Copy the header verbatim: an earlier release may have encoded it differently.
      this.filter.pass(source, start, end);
      return;
    }
    const { revision } = this;
    this.compactRevision = revision;
    this.filter = new EntryFilter(revision, this.#pass);
    const raised = { ...header, revision, compactRevision: revision };
    const authors = rights?.authors.blocks() ?? [];
    this.#pass(encodeStateHeader(this.#platform, raised, rights?.state ?? NO_AUTH, authors));
  }

  override lease(lease: LeaseInfo, source: Uint8Array, start: number, end: number): void {
    super.lease(lease, source, start, end);
    this.filter.pass(source, start, end);
  }

  override end(trailer: Uint8Array): void {
    this.filter.flush();
    const { entries, live } = this.filter;
    const isSame = this.#raiseBy === 0;
    this.#write(isSame ? trailer : encodeStateTrailer(this.#platform, entries, live, this.#checksum));
  }

  readonly #pass = (piece: Uint8Array): void => {
    // The copy needs a new checksum only if it raises the store's revision. Any other copy is identical to the original.
    if (this.#raiseBy > 0) this.#checksum = this.#platform.crc32(piece, this.#checksum);
    this.#write(piece);
  };
}
