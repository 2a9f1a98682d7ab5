/** A virtual cluster whose members upload to a bucket in memory, and a reader of that bucket. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { nodePlatform } from '@quorate/io/node';
import { applyConfigChange, decodeConfigChange } from '@quorate/raft';
import { type ReplicaOptions, ReplicatedState } from '@quorate/replica';
import { VirtualCluster, type VirtualMember } from '@quorate/replica/virtual-cluster';
import { VERSIONS } from '@quorate/transport/wire';
import { SnapshotUnframer } from '@quorate/wal';
import { MemoryBucket } from '../../src/bucket/memory-bucket.js';
import type { BackupStatus } from '../../src/common/options.js';
import { Archive } from '../../src/format/archive.js';
import type { BackupKey } from '../../src/format/keys.js';
import { parseLogName } from '../../src/format/names.js';
import { readCatalog } from '../../src/read/catalog.js';
import type { ArchiveReadOptions, RestoreTarget } from '../../src/read/plan.js';
import { RestoreReader } from '../../src/read/restore-reader.js';
import { ContinuousBackup } from '../../src/upload/continuous-backup.js';
import type { UploadLimits } from '../../src/upload/limits.js';

/** Virtual milliseconds between two rounds of promise callbacks. */
const STEP_MS = 10;

export interface Setup {
  readonly size?: number;
  readonly settings?: Partial<ReplicaOptions>;
  readonly limits?: Partial<UploadLimits>;
  /** The files of a bucket that another cluster uses too. */
  readonly files?: Map<string, Uint8Array>;
  /** True if members remember the last upload across restarts, as real ones do in their data directories. */
  readonly remembers?: boolean;
}

/** A member's backup settings. */
interface Own {
  destination: string | undefined;
  keys: readonly BackupKey[];
  bucket: MemoryBucket;
  limits?: Partial<UploadLimits>;
  seen?: object | undefined;
}

export class BackedUpCluster {
  readonly cluster: VirtualCluster;
  /** The bucket that all members use, unless a test gives one of them another. */
  readonly bucket: MemoryBucket;
  readonly events: { readonly member: number; readonly name: string; readonly data: object }[] = [];
  readonly #limits: Partial<UploadLimits>;
  readonly #own = new Map<VirtualMember, Own>();

  constructor({ size = 1, settings = {}, limits = {}, files, remembers }: Setup = {}) {
    this.cluster = new VirtualCluster(size, settings);
    this.bucket = new MemoryBucket(files);
    this.#limits = limits;
    for (const member of this.cluster.members) {
      this.#own.set(member, {
        destination: 'memory:',
        keys: [],
        bucket: this.bucket,
        seen: remembers ? {} : undefined,
      });
      member.onStart = () => this.#attach(member);
      this.#attach(member);
    }
  }

  /** Returns a cluster whose first full is in the bucket. */
  static async started(setup: Setup = {}): Promise<BackedUpCluster> {
    const started = new BackedUpCluster(setup);
    await started.uploaded();
    return started;
  }

  get leader(): VirtualMember {
    return this.cluster.theLeader;
  }

  /** Gives a running member other settings. A `destination` of undefined means none. */
  configure(member: VirtualMember, own: Partial<Own>): void {
    this.#own.set(member, { ...(this.#own.get(member) as Own), ...own });
    (member.companion as ContinuousBackup | undefined)?.stop();
    this.#attach(member);
  }

  backupOf(member: VirtualMember = this.leader): ContinuousBackup {
    return member.companion as ContinuousBackup;
  }

  status(member: VirtualMember = this.leader): BackupStatus {
    return this.backupOf(member).status();
  }

  async run(forMs: number): Promise<void> {
    for (let passedMs = 0; passedMs < forMs; passedMs += STEP_MS) {
      this.cluster.run(STEP_MS);
      await setImmediate();
    }
  }

  /** Returns the virtual time that it took. */
  async until(condition: () => boolean, limitMs = 60_000): Promise<number> {
    const begunMs = this.cluster.nowMs;
    while (!condition()) {
      assert.ok(this.cluster.nowMs - begunMs < limitMs, `not true in ${limitMs} ms: ${JSON.stringify(this.events)}`);
      await this.run(STEP_MS);
    }
    return this.cluster.nowMs - begunMs;
  }

  /** Waits until the leader has uploaded every write. */
  uploaded(): Promise<number> {
    return this.until(() => {
      const { leader } = this.cluster;
      return leader !== undefined && this.status(leader).state === 'ok' && this.status(leader).pendingMs === 0;
    });
  }

  /** Writes `count` keys, and lets `pauseMs` pass after each. */
  async write(count: number, pauseMs = 0, value = 'value'): Promise<void> {
    for (let at = 0; at < count; at += 1) {
      this.leader.put(`key-${this.leader.store.revision}`, value);
      await this.run(pauseMs);
    }
  }

  names(part: string): readonly string[] {
    return [...this.bucket.files.keys()].filter((name) => name.includes(part)).toSorted();
  }

  get logs(): readonly NonNullable<ReturnType<typeof parseLogName>>[] {
    return this.names('/log/').flatMap((name) => parseLogName(name) ?? []);
  }

  get fulls(): number {
    return this.names('/done').length;
  }

  eventsOf(name: string): readonly object[] {
    return this.events.filter((event) => event.name === name).map(({ data }) => data);
  }

  /** A client of the bucket without faults. */
  get archive(): Archive {
    return new Archive({ bucket: new MemoryBucket(this.bucket.files), keys: [], isInline: true });
  }

  /** Asserts that the bucket restores the keys and the history of the leader. */
  async assertRestores(options: ArchiveReadOptions = {}): Promise<void> {
    const { store } = await restored(this.archive, { kind: 'latest' }, options);
    assert.equal(store.revision, this.leader.store.revision);
    assert.deepEqual(store.hash(0), this.leader.store.hash(0));
  }

  #attach(member: VirtualMember): void {
    const { destination, keys, bucket, limits, seen } = this.#own.get(member) as Own;
    const note = seen && { lastSeen: { seen, write: async (more: object) => void Object.assign(seen, more) } };
    const { driver, seams, id, settings } = member;
    assert.ok(driver && seams);
    const { clusterVersionMax = VERSIONS.highest } = settings;
    const archive = new Archive({ bucket, keys, isInline: true });
    const trace = { event: (name: string, data: object) => void this.events.push({ member: id, name, data }) };
    const options = {
      clusterId: 99,
      memberId: id,
      clusterVersionMax,
      url: 'memory:',
      limits: { ...this.#limits, ...limits },
    };
    member.companion =
      destination === undefined
        ? undefined
        : new ContinuousBackup({ ...options, destination }, { ...seams, ...note, archive, trace }, driver);
  }
}

export async function restored(
  archive: Archive,
  target: RestoreTarget,
  options: ArchiveReadOptions = {},
): Promise<ReplicatedState> {
  const reading = await RestoreReader.open(archive, await readCatalog(archive), target, options);
  const loader = ReplicatedState.loader(nodePlatform);
  const unframer = new SnapshotUnframer(nodePlatform, 'the full', (block) => loader.push(block));
  for await (const part of reading.state()) unframer.push(part);
  const state = loader.finish(unframer.finish().metadata);
  for await (const { entries } of reading.log()) {
    for (const entry of entries) {
      if (entry.type === 'normal') state.apply(entry);
      else state.applyConfig(entry, applyConfigChange(state.config, decodeConfigChange(entry.data)));
    }
  }
  return state;
}
