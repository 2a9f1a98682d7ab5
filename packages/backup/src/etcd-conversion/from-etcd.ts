/**
 * Reads etcd's database, and writes its content as a Quorate backup. A StateReader checks the result like any other
 * backup.
 */
import { createHash } from 'node:crypto';
import { AppendixReader } from '@quorate/etcd-files/appendix';
import { readAuth } from '@quorate/etcd-files/auth-rows';
import { EtcdFileError } from '@quorate/etcd-files/bolt-format';
import { BoltReader, corruptionError } from '@quorate/etcd-files/bolt-reader';
import type { AppliedState } from '@quorate/etcd-files/etcd-log';
import { ProtobufFieldReader } from '@quorate/etcd-files/fields';
import type { FileWindow } from '@quorate/etcd-files/file-window';
import { KeyHistory } from '@quorate/etcd-files/key-history';
import { decodeRevision } from '@quorate/etcd-files/key-rows';
import { nodePlatform } from '@quorate/io/node';
import { BCRYPT_COSTS, LOCKED_HASH } from '@quorate/io/passwords';
import { EMPTY_CONFIG } from '@quorate/raft';
import { COMMAND_BYTES_MAX, encodeHead, MemberList, StateStream } from '@quorate/replica';
import {
  LEASE_TTL_SECONDS_MAX,
  StateReader,
  type StateSink,
  StateWriter,
  StoreCodecError,
} from '@quorate/state-machine';
import { SnapshotFramer, type SnapshotHeader, SnapshotUnframer, WalError } from '@quorate/wal';

/** Number of rows that are read between two pauses. */
const SLICE_ROWS = 1024;
/** The protobuf bytes that end the key of a CORRUPT alarm: field 2, the alarm's type, with the value 2. */
const CORRUPT_FIELD = '\x10\x02';

export class EtcdDatabase {
  /** The database's applied index, and the other facts needed to check that etcd's WAL has no unapplied writes. */
  readonly applied: AppliedState;
  /** Number of members in etcd's cluster. */
  readonly members: number;
  /** Whether etcd has found that its members differ. */
  readonly isCorrupt: boolean;
  readonly #file: FileWindow;
  readonly #bolt: BoltReader;
  readonly #history: KeyHistory;
  readonly #leases: ReadonlyMap<bigint, number>;
  readonly #auth: ReturnType<typeof readAuth>;
  readonly #writer = new StateWriter(nodePlatform);
  #header: SnapshotHeader | undefined;
  #memberList = new MemberList();

  constructor(file: FileWindow) {
    const bolt = new BoltReader(file);
    if (!bolt.has('key') || !bolt.has('meta')) {
      throw new EtcdFileError('the file is in bbolt format, but is not an etcd database');
    }
    this.#file = file;
    this.#bolt = bolt;
    this.#history = new KeyHistory(file, COMMAND_BYTES_MAX);
    this.#leases = readLeases(bolt);
    this.#auth = readAuth(bolt, LOCKED_HASH);
    this.members = 0;
    for (const _ of bolt.rows('members')) this.members++;
    this.isCorrupt = [...bolt.rows('alarm')].some(({ key }) => key.endsWith(CORRUPT_FIELD));
    this.applied = { ...readMeta(bolt), isAuthEnabled: this.#auth.isEnabled, leases: new Set(this.#leases.keys()) };
  }

  get usedBytes(): number {
    return this.#bolt.meta.pages * this.#bolt.meta.pageBytes;
  }

  /** Number of users whose password would take too long to check. */
  get lockedOutUserCount(): number {
    const costs = [...this.#auth.users.values()].map(({ passwordHash }) => /^\$2.\$(\d\d)/.exec(passwordHash)?.[1]);
    return costs.filter((cost) => Number(cost) > BCRYPT_COSTS.max).length;
  }

  /**
   * Number of keys whose lease is missing from the database. They are restored without a lease. Known after pieces().
   */
  get orphanKeyCount(): number {
    return this.#history.orphans;
  }

  /** The keys that are too large to be written again, in Latin-1. They are known after pieces(). */
  get oversizedKeys(): readonly string[] {
    return this.#history.oversized;
  }

  /**
   * Indexes the keys without their values, and yields after each batch. etcd's files name no cluster, so the ids and
   * the signing key for auth tokens come from the file's SHA-256: members that restore the same file agree on them, and
   * those that restore another file do not.
   */
  *index(digest: Buffer): Generator<void, SnapshotHeader> {
    const [bolt, history] = [this.#bolt, this.#history];
    for (const row of bolt.rows('key')) {
      history.add(row);
      if (history.count % SLICE_ROWS === 0) yield;
    }

    const appendix = AppendixReader.find(this.#file, bolt.meta);
    if (appendix !== undefined) {
      history.reorder(() => appendix.order());
      this.#header = this.#copyAppendix(appendix.backup());
      return this.#header;
    }

    const { compactRevision, index } = this.applied;
    const revision = Math.max(history.revision, compactRevision);
    const derived = createHash('sha256').update('key for tokens:').update(digest).digest();
    const auth = { ...this.#auth, tokenKey: this.#auth.isEnabled ? derived : new Uint8Array(0) };
    this.#writer.header({ revision, compactRevision, leases: this.#leases.size }, auth);
    for (const [lease, ttlSeconds] of this.#leases) this.#writer.lease(lease, ttlSeconds);

    const ids = { clusterId: 1 + digest.readUIntBE(0, 6), memberId: 1 + digest.readUIntBE(6, 6) };
    this.#header = { ids, metadata: { index, term: 1, config: EMPTY_CONFIG } };
    return this.#header;
  }

  /** Yields the backup, without a SHA-256 at its end. Call this once, after index(). */
  *pieces(): Generator<Uint8Array, void> {
    const { ids, metadata } = this.#header as SnapshotHeader;
    const framer = new SnapshotFramer(nodePlatform, ids, metadata);
    yield framer.header;
    for (const chunk of this.state()) yield* framer.blocks(chunk);
    yield framer.end();
  }

  /** Yields the serialised state that pieces() frames. Call only one of the two. */
  *state(): Generator<Uint8Array, void> {
    const writer = this.#writer;
    const { compactRevision, leases } = this.applied;
    yield encodeHead(this.#memberList.encode());
    for (const _ of this.#history.write(writer, compactRevision, leases)) yield* writer.chunks.splice(0);
    writer.finish();
    yield* writer.chunks.splice(0);
  }

  /**
   * Copies the header and the leases from the appendix: a Quorate backup without keys, which Quorate appends to the
   * etcd snapshots it writes.
   */
  #copyAppendix(backup: Iterable<Uint8Array>): SnapshotHeader {
    const copy = (source: Uint8Array, start: number, end: number): void =>
      this.#writer.copy(source.subarray(start, end));
    const sink: StateSink = {
      header: (_header, _auth, ...byteRange) => copy(...byteRange),
      lease: (_lease, ...byteRange) => copy(...byteRange),
      hasLease: () => false,
      version: rejectKeyInAppendix,
      plain: rejectKeyInAppendix,
      flush: () => {},
      end: () => {},
    };

    const store = new StateReader(nodePlatform, sink);
    const stream = new StateStream(store);
    const unframer = new SnapshotUnframer(nodePlatform, 'the Quorate metadata at the end of the file', (block) =>
      stream.push(block),
    );

    try {
      for (const piece of backup) unframer.push(piece);
      const { ids, metadata } = unframer.finish();
      store.finish();
      this.#memberList = stream.finish();
      return { ids, metadata };
    } catch (cause) {
      if (!(cause instanceof WalError || cause instanceof StoreCodecError)) throw cause;
      throw new EtcdFileError(`the file cannot be read: ${cause.message}`, { cause });
    }
  }
}

function rejectKeyInAppendix(): never {
  throw new EtcdFileError(
    'the file is damaged: the Quorate metadata at the end of the file unexpectedly contains keys',
  );
}

/** A compaction that etcd has only scheduled counts, because etcd refuses reads below it already. */
function readMeta(bolt: BoltReader): Pick<AppliedState, 'index' | 'compactRevision'> {
  let [index, compactRevision] = [0, 0];
  for (const row of bolt.rows('meta')) {
    const value = bolt.valueOf(row);
    if (row.key === 'consistent_index') {
      index = value.length === 8 ? Number(value.readBigUInt64BE()) : Number.NaN;
      if (!Number.isSafeInteger(index)) throw corruptionError(row.position, 'consistent_index is malformed');
    } else if (row.key === 'finishedCompactRev' || row.key === 'scheduledCompactRev') {
      compactRevision = Math.max(compactRevision, decodeRevision(value.toString('latin1', 0, 32), row.position));
    }
  }
  return { index, compactRevision };
}

/** Returns the TTL of each lease in seconds. It starts again, as it does when etcd restores a snapshot. */
function readLeases(bolt: BoltReader): ReadonlyMap<bigint, number> {
  const leases = new Map<bigint, number>();
  for (const row of bolt.rows('lease')) {
    let [lease, ttl] = [0n, 0n];
    for (const fields = new ProtobufFieldReader(bolt.valueOf(row)); fields.next(); ) {
      if (fields.field === 1) lease = fields.int64;
      else if (fields.field === 2) ttl = fields.int64;
    }
    if (lease === 0n || leases.has(lease)) throw corruptionError(row.position, `invalid lease id ${lease}`);
    leases.set(lease, Math.min(Math.max(1, Number(ttl)), LEASE_TTL_SECONDS_MAX));
  }
  return leases;
}
