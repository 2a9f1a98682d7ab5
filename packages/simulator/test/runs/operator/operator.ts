/** The things that an operator does to clusters and their bucket, on purpose or by mistake. */
import {
  ArchiveError,
  BackupKey,
  deleteTimeline,
  memberListWithParentTimeline,
  planPrune,
  prepareForNewCluster,
  type RestoreTarget,
} from '@quorate/backup';
import { nodePlatform } from '@quorate/io/node';
import { ReplicatedState } from '@quorate/replica';
import type { Stream } from '../../../src/world/random.js';
import { OperatedCluster, type Site } from './cluster.js';
import { RestoreJudge } from './judge.js';
import { contentOf, Model } from './model.js';

export const ACTS = ['crash', 'restart', 'copy', 'restore', 'empty', 'unmount', 'key', 'prune'] as const;
export type Act = (typeof ACTS)[number];

const CLUSTERS_MAX = 4;
const SECOND_MS = 1_000;

export class Operator {
  readonly clusters: OperatedCluster[] = [];
  readonly judge: RestoreJudge;
  /** Number of timelines that prune has deleted. */
  pruned = 0;
  readonly #site: Site;
  readonly #random: Stream;
  /** The files of the bucket's disk, while that disk is not mounted. */
  #hidden: Map<string, Uint8Array> | undefined;

  constructor(site: Site) {
    this.#site = site;
    this.#random = site.random.stream('operator');
    this.judge = new RestoreJudge(site, this.clusters);
    const keys = this.#random.chance(0.5) ? [this.#newKey()] : [];
    this.#found(new ReplicatedState(nodePlatform), keys, undefined);
  }

  get isMounted(): boolean {
    return this.#hidden === undefined;
  }

  get running(): OperatedCluster[] {
    return this.clusters.filter(({ isWanted }) => isWanted);
  }

  async act(act: Act): Promise<void> {
    const cluster = this.#random.pick(this.running);
    // A command on the members' machine would see the empty mount point too, and nothing there is worth a check.
    if (!this.isMounted && act !== 'crash' && act !== 'restart') return;
    this.#note(`${act}, at ${cluster.name}`);
    const acts: Record<Act, () => void | Promise<void>> = {
      crash: () => this.#restart(cluster, 'kill'),
      restart: () => this.#restart(cluster, 'stop'),
      copy: () => this.#copy(cluster),
      restore: () => this.#restore(cluster),
      empty: () => this.#empty(),
      unmount: () => this.#unmount(),
      key: () => this.#changeKey(cluster),
      prune: () => this.#prune(),
    };
    await acts[act]();
  }

  /** Asks for a past state, as a restore or as an undo, and changes nothing. */
  async lookBack(): Promise<void> {
    const cluster = this.#random.pick(this.running);
    const target = this.#drawTarget(cluster);
    if (target.kind === 'latest' || this.#random.chance(0.3)) await this.judge.restore(target);
    else await this.judge.undo(cluster, target);
  }

  #drawTarget({ model }: OperatedCluster): RestoreTarget {
    const { dateMs, limits, schedule } = this.#site;
    const pastMs = dateMs - this.#random.between(0, Math.min(schedule.nowMs - SECOND_MS, limits.keepMs));
    const timeMs = Math.floor(pastMs / SECOND_MS) * SECOND_MS;
    const { revision } = model.at(timeMs)[0] ?? model.latest;
    const byTime = { kind: 'time', timeMs } as const;
    return this.#random.pick<RestoreTarget>([{ kind: 'latest' }, { kind: 'revision', revision }, byTime, byTime]);
  }

  #restart(cluster: OperatedCluster, how: 'kill' | 'stop'): void {
    const members = this.#random.chance(0.3) ? cluster.members : [cluster.leader ?? this.#random.pick(cluster.members)];
    for (const member of members) {
      // A member that is still being restored has no process yet.
      if (member.process === undefined) continue;
      member[how]();
      this.#site.schedule.after(this.#random.between(2_100, 3_000), () => member.start());
    }
  }

  /** Copies the data directories now, and starts the copies later: beside the original, or in its place. */
  #copy(source: OperatedCluster): void {
    if (source.leader === undefined) return;
    const disks = source.members.map(({ disk }) => disk.copy());
    const model = new Model(source.model.versions);
    this.#site.schedule.after(this.#random.between(0, 8_000), () => {
      if (this.clusters.length === CLUSTERS_MAX) return;
      const origin = { ...source.origin, name: this.#nextName, model, keys: source.keys, source, isCopy: true };
      const copy = new OperatedCluster(this.#site, origin, disks);
      this.#note(`starts ${copy.name} from an old copy of ${source.name}`);
      for (const member of copy.members) member.start();
      this.#add(copy, source);
    });
  }

  async #restore(cluster: OperatedCluster): Promise<void> {
    if (this.clusters.length === CLUSTERS_MAX) return;
    const restored = await this.judge.restore(this.#drawTarget(cluster));
    if (restored === undefined) return;
    const { rebuilt, source } = restored;
    await prepareForNewCluster(rebuilt, this.#site.dateMs);
    const { store, position } = rebuilt.state;
    const keys = this.#random.chance(0.1) ? [] : this.judge.keys.toReversed();
    this.#found(
      new ReplicatedState(nodePlatform, store, memberListWithParentTimeline(rebuilt), position),
      keys,
      source,
    );
  }

  #found(state: ReplicatedState, keys: readonly BackupKey[], source: OperatedCluster | undefined): void {
    const { dateMs } = this.#site;
    const { store } = state;
    const model = new Model([
      { revision: store.revision, content: contentOf(store), sentMs: dateMs, appliedMs: dateMs },
    ]);
    const origin = { name: this.#nextName, clusterId: 100 + this.clusters.length, model, keys, source };
    this.#note(`founds ${origin.name}`);
    this.#add(OperatedCluster.found(this.#site, origin, this.#random.pick([1, 1, 3]), state), source);
  }

  /**
   * The operator shuts the former cluster down at once, later, or never. The new one may also have been only a trial.
   */
  #add(cluster: OperatedCluster, source: OperatedCluster | undefined): void {
    this.clusters.push(cluster);
    if (source === undefined) return;
    const [ended, afterMs] = this.#random.pick([
      [source, 0],
      [source, 0],
      [source, 4_000],
      [cluster, 4_000],
      [cluster, Number.POSITIVE_INFINITY],
    ] as const);
    this.#site.schedule.after(afterMs, () => {
      if (this.running.length === 1) return;
      ended.isWanted = false;
      for (const member of ended.members) member.kill();
    });
  }

  #empty(): void {
    this.judge.losing('everything');
    this.#site.bucket.files.clear();
  }

  /** Files that are written in the meantime stay in the mount point, which the disk then covers. */
  #unmount(): void {
    const { files } = this.#site.bucket;
    const hidden = new Map(files);
    this.#hidden = hidden;
    this.judge.losing('nothing');
    files.clear();
    this.#site.schedule.after(this.#random.between(200, 4_000), () => {
      this.judge.losing('unreported');
      files.clear();
      for (const [name, bytes] of hidden) files.set(name, bytes);
      this.#hidden = undefined;
      this.#note('mounts the bucket again');
    });
  }

  /** Adds a key as the manual says, replaces the key file, or loses the setting. */
  #changeKey(cluster: OperatedCluster): void {
    const kept = this.#random.chance(0.5) ? cluster.keys : [];
    cluster.keys = this.#random.chance(0.15) ? [] : [this.#newKey(), ...kept];
    this.#note(`gives ${cluster.name} the keys [${cluster.keys.map(({ id }) => id).join()}]`);
    this.#restart(cluster, 'stop');
  }

  async #prune(): Promise<void> {
    const { archive, catalog } = await this.judge.view();
    const { dateMs: nowMs, limits } = this.#site;
    try {
      for (const id of await planPrune(archive, catalog, { nowMs, keepMs: limits.keepMs })) {
        this.#note(`prunes ${id}`);
        await deleteTimeline(archive, id);
        this.pruned += 1;
      }
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
    }
    await this.judge.audit();
  }

  #newKey(): BackupKey {
    const { keys } = this.judge;
    const key = new BackupKey(new Uint8Array(32).fill(keys.length + 1));
    keys.push(key);
    return key;
  }

  get #nextName(): string {
    return String.fromCharCode(65 + this.clusters.length);
  }

  #note(text: string): void {
    this.#site.log.note('fault', 'operator', text);
  }
}
