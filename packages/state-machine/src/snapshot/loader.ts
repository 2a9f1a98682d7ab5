/** Builds a store from a snapshot stream (snapshot.ts) that arrives in chunks of any size. */

import type { LoadedPermissions } from '../auth/permissions.js';
import { Copier } from '../bytes/copier.js';
import type { KeyHandle } from '../keyspace/key-table.js';
import { KEY_OVERHEAD_BYTES, Keyspace, VERSION_OVERHEAD_BYTES } from '../keyspace/keyspace.js';
import { RECORD_MORE } from '../keyspace/record.js';
import { TreeBuilder } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { INITIAL_CLUSTER_VERSION } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import { type Key, type LeaseId, type LeaseInfo, NO_LEASE } from '../model/types.js';
import { NO_WALL_CLOCK_SYNC } from '../write/control.js';
import { NO_DATE_ENTRIES } from '../write/revision-dates.js';
import { NO_SESSIONS } from '../write/sessions.js';
import { RevisionIndexBuilder } from './revision-index-builder.js';
import { type StateHeader } from './snapshot.js';
import { type PlainEntry, StateReader, type StateSink, type VersionItem } from './state-reader.js';

export interface LoadedState extends StateHeader {
  /** The keys, with their leases and the index of changes. */
  readonly keyspace: Keyspace;
  /** Auth data, or undefined if the snapshot has no auth section. */
  readonly auth: LoadedPermissions | undefined;
}

/** The state of a new store. */
export const EMPTY_STATE: StateHeader = {
  clusterVersion: INITIAL_CLUSTER_VERSION,
  timeMs: 0,
  date: NO_WALL_CLOCK_SYNC,
  alarms: [],
  revision: 1,
  compactRevision: 0,
  leases: 0,
  revisionDates: NO_DATE_ENTRIES,
  sessions: NO_SESSIONS,
};

export class StoreLoader<StateMachine> {
  readonly #createStore: (state: LoadedState) => StateMachine;
  readonly #keyspace: Keyspace;
  readonly #sink: KeyspaceSink;
  readonly #reader: StateReader;
  #changes: RevisionIndexBuilder | undefined;
  #bytesForLaterWrites = 0;

  constructor(platform: Platform, slabBytes: number, open: (state: LoadedState) => StateMachine) {
    this.#createStore = open;
    this.#keyspace = new Keyspace(platform, slabBytes);
    this.#sink = new KeyspaceSink(this.#keyspace);
    this.#reader = new StateReader(platform, this.#sink);
  }

  /**
   * Preallocates memory for a snapshot stream of about `bytes` bytes, and `laterBytes` for writes to the loaded store.
   * After those writes, call StateMachine.releasePreallocated().
   */
  preallocate(bytes: number, laterBytes = 0): void {
    this.#keyspace.slabs.preallocate(bytes + laterBytes);
    this.#bytesForLaterWrites += laterBytes;
  }

  /** Consumes the next chunk of the stream, as StateReader.push() does. Throws a StoreCodecError for invalid data. */
  push(chunk: Uint8Array, checksum?: number): void {
    this.#reader.push(chunk, checksum);
  }

  /** Throws a StoreCodecError unless the whole stream has been pushed. */
  checkComplete(): void {
    this.#reader.finish();
  }

  /**
   * Builds part of the change index, so that finish() has less to do. Call this after the whole stream has been pushed.
   * Returns true if work remains.
   */
  prepare(): boolean {
    return this.#reader.isDone && this.#indexChanges().step();
  }

  /** Returns the loaded store. Call this after the whole stream has been pushed. */
  finish(): StateMachine {
    this.#reader.finish();
    this.#keyspace.slabs.releasePreallocated(this.#bytesForLaterWrites);
    this.#keyspace.changes = this.#indexChanges().finish();
    return this.#createStore({ keyspace: this.#keyspace, auth: this.#sink.auth, ...this.#sink.state });
  }

  #indexChanges(): RevisionIndexBuilder {
    if (this.#changes === undefined) {
      this.#keyspace.tree = this.#sink.tree.finish();
      this.#changes = new RevisionIndexBuilder(this.#keyspace, this.#sink.state.compactRevision);
    }
    return this.#changes;
  }
}

/** Loads the items of a snapshot stream into a keyspace. */
class KeyspaceSink implements StateSink {
  readonly #keyspace: Keyspace;
  readonly #copier: Copier = new Copier();
  readonly tree: TreeBuilder;
  state: StateHeader = EMPTY_STATE;
  auth: LoadedPermissions | undefined;
  /** The most recently loaded key version. */
  #lastVersion: Version = NO_VERSION;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
    this.tree = new TreeBuilder(keyspace.versions);
  }

  header(header: StateHeader, auth: LoadedPermissions | undefined): void {
    this.state = header;
    this.auth = auth;
  }

  lease(lease: LeaseInfo): void {
    this.#keyspace.leases.grant(lease);
  }

  hasLease(lease: LeaseId): boolean {
    return this.#keyspace.leases.has(lease);
  }

  plain(entry: PlainEntry, source: Uint8Array, _start: number, end: number): void {
    const { keyStart, keyEnd, modRevision, recordStart } = entry;
    const key = this.#keyspace.keys.addBytes(source, keyStart, keyEnd);
    this.tree.push(this.#store(key, modRevision, source, recordStart, end));
    this.#keyspace.bytes += VERSION_OVERHEAD_BYTES + end - recordStart + KEY_OVERHEAD_BYTES + keyEnd - keyStart;
  }

  version(item: VersionItem, source: Uint8Array, _start: number, recordStart: number, end: number): void {
    const { key, modRevision, isNewest, isDelete, lease, order } = item;
    const keyspace = this.#keyspace;
    const handle = isNewest ? keyspace.keys.add(key) : keyspace.versions.keyHandle(this.#lastVersion);
    const version = isDelete
      ? keyspace.versions.addTombstone(handle, modRevision, order, NO_VERSION)
      : this.#store(handle, modRevision, source, recordStart, end);
    this.#link(key, version, isNewest, isDelete ? 0 : end - recordStart);
    if (isNewest) keyspace.leases.move(handle, NO_LEASE, lease, end - recordStart);
  }

  flush(): void {}

  end(): void {}

  #store(key: KeyHandle, modRevision: number, source: Uint8Array, start: number, end: number): Version {
    const { slabs } = this.#keyspace;
    const slab = slabs.reserve(end - start);
    const offset = slab.usedBytes;
    this.#copier.copy(source, start, end - start, slab.bytes, offset);
    slab.bytes[offset] = (source[start] ?? 0) & ~RECORD_MORE;
    slabs.commit(slab, offset + end - start);
    return this.#keyspace.versions.add(key, modRevision, slab, offset, NO_VERSION);
  }

  #link(key: Key, version: Version, isNewest: boolean, recordBytes: number): void {
    const keyspace = this.#keyspace;
    keyspace.bytes += VERSION_OVERHEAD_BYTES + recordBytes;
    if (isNewest) {
      const keyBytes = KEY_OVERHEAD_BYTES + key.length;
      keyspace.bytes += keyBytes;
      if (isTombstone(version)) keyspace.historyBytes += keyBytes + VERSION_OVERHEAD_BYTES;
      this.tree.push(version);
    } else {
      keyspace.historyBytes += VERSION_OVERHEAD_BYTES + recordBytes;
      keyspace.versions.setPrevious(this.#lastVersion, version);
    }
    this.#lastVersion = version;
  }
}
