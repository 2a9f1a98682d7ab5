/**
 * Checks what a bucket restores, while an operator makes mistakes.
 *
 * - `stays restorable`: a revision that a leader has reported as uploaded can be restored for as long as retention
 *   lasts, unless the operator has taken its files away. The restore may need a choice of timeline, writer, full or
 *   key.
 * - `right state`: a restore or an undo gives the model's state at the requested moment, or refuses. A restore of the
 *   latest moment lacks no reported write, except one that an operator has given up by restoring another cluster.
 * - `goes on`: no uploader breaks an invariant, and none still fails long after the storm.
 */
import {
  Archive,
  ArchiveError,
  type ArchiveReadOptions,
  type BackupKey,
  type Catalog,
  MemoryBucket,
  type RebuildOptions,
  type RebuildResult,
  type RestoreTarget,
  readCatalog,
  rebuild,
} from '@quorate/backup';
import { require } from '../../../src/checks/violation.js';
import type { OperatedCluster, Site } from './cluster.js';
import { contentOf, type ModelState } from './model.js';

const STAYS = 'stays restorable';
const RIGHT = 'right state';
/** Number of forks on one timeline up to which every choice of writers is tried. */
const FORKS_MAX = 3;

interface Report {
  readonly cluster: OperatedCluster;
  readonly timeline: string;
  readonly version: ModelState;
  readonly dateMs: number;
}

/** The bucket as one command sees it. */
interface View {
  readonly archive: Archive;
  readonly catalog: Catalog;
}

export class RestoreJudge {
  /** Number of restores and undos by outcome, and of reported revisions that were restored again later. */
  readonly counts: { given: number; refused: number; kept: number } = { given: 0, refused: 0, kept: 0 };
  /** Every key that the operator has ever made. */
  readonly keys: BackupKey[] = [];
  readonly #site: Site;
  readonly #clusters: readonly OperatedCluster[];
  #reports: Report[] = [];
  readonly #firstReportMs = new Map<OperatedCluster, number>();
  /** True once files have vanished under the members. A leader learns of that only by its next bucket check. */
  #isDisturbed = false;
  /** True once the operator has destroyed the only evidence that nobody chose a timeline. */
  #isNoteLost = false;

  constructor(site: Site, clusters: readonly OperatedCluster[]) {
    this.#site = site;
    this.#clusters = clusters;
  }

  async view(keys: readonly BackupKey[] = this.keys): Promise<View> {
    const archive = new Archive({ bucket: new MemoryBucket(this.#site.bucket.files), keys, isInline: true });
    return { archive, catalog: await readCatalog(archive) };
  }

  /**
   * Call this before the operator takes all files away: for a while, with the reported ones for good, or only those of
   * a mount point.
   */
  losing(loss: 'nothing' | 'everything' | 'unreported'): void {
    this.#isDisturbed = true;
    if (loss === 'everything') this.#reports = [];
    if (loss !== 'nothing') {
      this.#isNoteLost ||= [...this.#site.bucket.files.keys()].some((name) => name.includes('left-'));
    }
  }

  /**
   * Notes the revision that the leader's status reports as uploaded. `isSettled` says that it has had time for a bucket
   * check.
   */
  async listen(cluster: OperatedCluster, isSettled: boolean = false): Promise<void> {
    const { backup, driver } = cluster.leader?.process ?? {};
    const { state, problem = '', pendingMs, timeline } = backup?.status() ?? {};
    const isStuck = problem.startsWith('a bug') || (isSettled && state === 'failing');
    require(!isStuck, 'goes on', () => `${cluster.name}: ${problem}`);
    const version = cluster.model.versions.find(({ revision }) => revision === driver?.replica.state.store.revision);
    if (state !== 'ok' || pendingMs !== 0 || timeline === undefined || version === undefined) return;
    const report = { cluster, timeline, version, dateMs: this.#site.dateMs };
    if (!this.#firstReportMs.has(cluster)) this.#firstReportMs.set(cluster, report.dateMs);
    if (!isSettled && this.#reports.some((one) => one.timeline === timeline && one.version === version)) return;
    if (isSettled) await this.#require([report]);
    else if (this.#isDisturbed && (await this.#problemOf(report, [])) !== undefined) return;
    this.#reports.push(report);
  }

  /** Restores the oldest and the newest reported revision of each cluster's timelines that retention still covers. */
  async audit(): Promise<void> {
    const { dateMs, limits } = this.#site;
    const due = this.#reports.filter(({ version }) => version.appliedMs >= dateMs - limits.keepMs);
    const isEdge = (report: Report): boolean => {
      const same = due.filter(({ timeline, cluster }) => timeline === report.timeline && cluster === report.cluster);
      return report === same[0] || report === same.at(-1);
    };
    await this.#require(due.filter(isEdge));
  }

  /** Restores as `quorate backup restore` does, and returns the result with the cluster that had that state. */
  async restore(
    target: RestoreTarget,
  ): Promise<{ readonly rebuilt: RebuildResult; readonly source: OperatedCluster } | undefined> {
    const rebuilt = await tried(await this.view(), target, {});
    if (!this.#isGiven(`restore ${JSON.stringify(target)}`, rebuilt)) return undefined;
    const content = contentOf(rebuilt.state.store);
    const writers = this.#clusters.filter(
      ({ timelines, model }) => timelines.has(rebuilt.timeline) && model.has(content),
    );
    const isExact = target.kind !== 'latest' && !rebuilt.isPastEnd;
    const source = writers.findLast((cluster) => !isExact || isStateAt(cluster, target, content));
    require(source !== undefined, RIGHT, () => `no cluster had ${content} at ${JSON.stringify(target)}`);
    if (target.kind === 'latest' && !this.#isNoteLost) this.#requireNewest(writers, rebuilt.moment.revision);
    return { rebuilt, source };
  }

  /** Chooses the state that `quorate undo` goes back to, once the history lacks it (cli/src/undo/from-backup.ts). */
  async undo(cluster: OperatedCluster, target: Exclude<RestoreTarget, { kind: 'latest' }>): Promise<void> {
    const uploaded = cluster.leader?.process?.backup?.status();
    const timeline = uploaded?.timeline;
    if (timeline === undefined) return;
    const rebuilt = await tried(await this.view(), target, { timeline, uploaded });
    const isPastEnd = !(rebuilt instanceof ArchiveError) && rebuilt.isPastEnd;
    const outcome = isPastEnd ? new ArchiveError('out-of-range', 'the backup ends before that time') : rebuilt;
    if (!this.#isGiven(`undo ${JSON.stringify(target)} at ${cluster.name}`, outcome)) return;
    const content = contentOf(outcome.state.store);
    // A time before the cluster's first write belongs to whichever cluster ran then.
    const first = cluster.model.versions.slice(1).find(({ sentMs }) => sentMs >= cluster.begunMs);
    const isOwn = target.kind === 'revision' || target.timeMs > (first?.appliedMs ?? Infinity);
    const isRight = (isOwn ? [cluster] : this.#clusters).some((one) => isStateAt(one, target, content));
    require(isRight, RIGHT, () => `${cluster.name} did not have ${content} at ${JSON.stringify(target)}`);
  }

  #isGiven(what: string, outcome: RebuildResult | ArchiveError): outcome is RebuildResult {
    const isRefused = outcome instanceof ArchiveError;
    this.counts[isRefused ? 'refused' : 'given'] += 1;
    const text = isRefused ? `refused, ${outcome.message}` : `${outcome.timeline} ${JSON.stringify(outcome.moment)}`;
    this.#site.log.note('check', '', `${what}: ${text}`);
    return !isRefused;
  }

  /** A restored cluster replaces the writes that others had made when its backup began. */
  #requireNewest(writers: readonly OperatedCluster[], revision: number): void {
    for (const { cluster, version, dateMs } of this.#reports) {
      const isCovered = (writer: OperatedCluster): boolean =>
        writer.model.versions.some((one) => one.content === version.content && one.revision <= revision) ||
        writer.line.some((one) => {
          const isRestored = one.origin.source !== undefined && one.origin.isCopy !== true;
          return isRestored && one !== cluster && version.sentMs <= (this.#firstReportMs.get(one) ?? Infinity);
        });
      require(writers.some(isCovered), RIGHT, () => {
        return `the latest moment lacks revision ${version.revision} of ${cluster.name}, reported at ${dateMs}`;
      });
    }
  }

  async #require(reports: readonly Report[]): Promise<void> {
    const views: View[] = [];
    for (const report of reports) {
      const problem = await this.#problemOf(report, views);
      const { version, cluster, timeline, dateMs } = report;
      require(problem === undefined, STAYS, () => {
        return `revision ${version.revision} of ${cluster.name} in ${timeline}, reported at ${dateMs}: ${problem}`;
      });
      this.counts.kept += 1;
    }
  }

  /**
   * Tries all keys, and then none, because a reader with a key refuses the files from before encryption. `views` is a
   * cache.
   */
  async #problemOf({ timeline, version }: Report, views: View[]): Promise<string | undefined> {
    const target = { kind: 'revision', revision: version.revision } as const;
    const problems: string[] = [];
    for (const [at, keys] of (this.keys.length === 0 ? [[]] : [this.keys, []]).entries()) {
      const view = (views[at] ??= await this.view(keys));
      const fulls = view.catalog.timelines.find(({ id }) => id === timeline)?.fulls ?? [];
      // Two clusters may each have put a full into the timeline before either has noticed the other.
      const isShared = this.#clusters.filter(({ timelines }) => timelines.has(timeline)).length > 1;
      const choices: ArchiveReadOptions[] = [
        { timeline },
        ...(isShared ? fulls : []).map(({ name, writer }) => ({ timeline, full: name, writers: [writer] })),
      ];
      for (const choice of choices) {
        const outcome = await tried(view, target, choice);
        const isRefused = outcome instanceof ArchiveError;
        if (!isRefused && contentOf(outcome.state.store) === version.content) return undefined;
        problems.push(isRefused ? outcome.message : `it is restored as ${contentOf(outcome.state.store)}`);
        const { writers = [] } = choice;
        if (!isRefused || writers.length === FORKS_MAX) continue;
        for (const other of outcome.choices) {
          if (outcome.kind === 'fork') choices.push({ ...choice, writers: [...writers, other] });
          else if (!choices.some((one) => one.timeline === other)) choices.push({ timeline: other });
        }
      }
    }
    return problems.join('\n');
  }
}

function isStateAt(
  { model }: OperatedCluster,
  target: Exclude<RestoreTarget, { kind: 'latest' }>,
  content: string,
): boolean {
  const versions =
    target.kind === 'time' ? model.at(target.timeMs) : model.versions.filter((one) => one.revision === target.revision);
  return versions.some((version) => version.content === content);
}

async function tried(
  { archive, catalog }: View,
  target: RestoreTarget,
  options: RebuildOptions,
): Promise<RebuildResult | ArchiveError> {
  try {
    return await rebuild(archive, target, { ...options, catalog, pause: () => Promise.resolve() });
  } catch (error) {
    if (error instanceof ArchiveError) return error;
    throw error;
  }
}
