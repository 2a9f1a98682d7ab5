/** Writes a continuous backup of made-up commands, with fixed dates and without a running member. */
import { createHash } from 'node:crypto';
import { nodePlatform } from '@quorate/io/node';
import { bootstrapBatch, encodeCheckResult, encodeVersionEntry, ReplicatedState } from '@quorate/replica';
import { type Command, encodeCommand } from '@quorate/state-machine';
import { VERSIONS } from '@quorate/transport/wire';
import { SnapshotFramer } from '@quorate/wal';
import { MemoryBucket } from '../../src/bucket/memory-bucket.js';
import { Archive } from '../../src/format/archive.js';
import type { LogEntry, LogLink } from '../../src/format/log-file.js';
import type { TimelineRecord } from '../../src/format/records.js';

/** The date of the first file. Each later file is a second younger. */
export const START_MS: number = Date.UTC(2020, 0, 1);
export const CLUSTER_ID = 77;
const WRITER = '00000000000000aa';

export function put(key: string, value: string, lease = 0n): Command['operation'] {
  const flags = { returnPrevious: false, ignoreValue: false, ignoreLease: false };
  return { kind: 'put', key, value: Buffer.from(value), lease, ...flags };
}

export function bytesOf(state: ReplicatedState): Buffer {
  const frozen = state.freeze();
  const chunks = frozen.chunks();
  const all: Buffer[] = [];
  for (let chunk = chunks.next(4096); chunk !== undefined; chunk = chunks.next(4096)) all.push(Buffer.from(chunk));
  frozen.release();
  return Buffer.concat(all);
}

export class History {
  readonly archive: Archive;
  readonly state: ReplicatedState = new ReplicatedState(nodePlatform);
  readonly timeline: TimelineRecord;
  timeMs: number = START_MS;
  #previous: LogLink | undefined;

  private constructor(archive: Archive, peerAddress: string, id: string) {
    this.archive = archive;
    this.timeline = { id, clusterId: CLUSTER_ID, parent: undefined, timeMs: START_MS, revision: 1 };
    const [entry] = bootstrapBatch(1, { name: 'old', peerAddress, clientAddress: '' }, 'abcd').entries;
    this.state.applyConfig(entry as LogEntry, { ...this.state.config, voters: [1] });
    this.state.apply({ index: 2, term: 1, type: 'normal', data: encodeVersionEntry(VERSIONS.highest) });
    this.state.memberList.applyPublication({ id: 0, timeline: { id } });
  }

  /** Begins a timeline with a full of the empty store. `peerAddress` is the address of the cluster's only member. */
  static async begin(
    archive: Archive = new Archive({ bucket: new MemoryBucket(), keys: [] }),
    { peerAddress = '', id = '00000000000000a1' }: { peerAddress?: string; id?: string } = {},
  ): Promise<History> {
    const history = new History(archive, peerAddress, id);
    await archive.ensureTimeline(history.timeline);
    await history.full();
    return history;
  }

  /** Applies the operations, and uploads them as one file. Returns the file's name. */
  log(...operations: readonly Command['operation'][]): Promise<string> {
    return this.#upload(this.apply(...operations));
  }

  /** Uploads the result of a check in which one of three members differs. */
  check(differing: number): Promise<string> {
    const { appliedIndex: index, store } = this.state;
    const members = [1, 2, 3].map(
      (id) => ({ id, name: `n${id}`, result: id === differing ? 'different' : 'equal' }) as const,
    );
    const { revision, clusterVersion } = store;
    const about = { index, revision, clusterVersion, dateMs: this.timeMs };
    const data = encodeCheckResult({ ...about, result: 'different', members, differing: [differing] });
    const entry = { index: index + 1, term: 1, type: 'normal', data } as const;
    this.state.apply(entry);
    return this.#upload([entry]);
  }

  async #upload(entries: readonly LogEntry[]): Promise<string> {
    this.timeMs += 1_000;
    const marks = [{ index: this.state.appliedIndex, revision: this.state.store.revision, timeMs: this.timeMs }];
    const content = { clusterVersion: VERSIONS.highest, previous: this.#previous, entries, marks };
    const file = await this.archive.sealLog(this.timeline.id, WRITER, content);
    await this.archive.put(file);
    this.#previous = file;
    return file.name;
  }

  /** Applies operations that never reach the bucket, as during an outage. */
  lose(...operations: readonly Command['operation'][]): void {
    this.apply(...operations);
    this.#previous = undefined;
  }

  apply(...operations: readonly Command['operation'][]): LogEntry[] {
    return operations.map((operation) => {
      const data = Uint8Array.from(encodeCommand(nodePlatform, { operation, limits: undefined }));
      const entry = { index: this.state.appliedIndex + 1, term: 1, type: 'normal', data } as const;
      this.state.apply(entry);
      return entry;
    });
  }

  /** Returns the name of the full's only part. */
  async full(memberId = 1): Promise<string> {
    const { archive, state, timeline, timeMs } = this;
    const { appliedIndex: index, store } = state;
    const bytes = bytesOf(state);
    const framer = new SnapshotFramer(nodePlatform, { clusterId: CLUSTER_ID, memberId }, state.position);
    const framed = Buffer.concat([framer.header, ...framer.blocks(bytes), framer.end()]);
    const part = await archive.sealPart({ timeline: timeline.id, writer: WRITER, index }, 0, framed);
    await archive.put(part);
    const stateHash = createHash('sha256').update(bytes).digest('hex');
    const { revision, clusterVersion } = store;
    const record = { timeline, writer: WRITER, index, term: 1, revision, timeMs, clusterVersion, stateHash };
    await archive.put(await archive.sealManifest({ ...record, parts: [part] }));
    return part.name;
  }
}
