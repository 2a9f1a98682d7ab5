/**
 * The job of checking the bucket: does a restore reach as far as the leader reports, and is the leader the timeline's only writer? A check
 * runs after the takeover, each hour, and when a file has vanished. Each minute in between, two requests look for the ends of the chain.
 */
import { ArchiveError, orFault } from '../common/errors.js';
import { BACKUP_KEEP_MS } from '../common/options.js';
import { noteUnproven } from '../format/notes.js';
import { readCatalog, readTimelines, type Timeline } from '../read/catalog.js';
import { conflictWarning, type Full, isFinished, isInConflict, isSuspect, isUsable } from '../read/fulls.js';
import { inheritedConflicts, missedWrites, otherTimelines } from '../read/lineage.js';
import { isSharedWithCopy, isUnproven, ownerOf, readTail } from '../read/ownership.js';
import { notedDamage, type RestoreVerdict, restorable } from '../read/restorable.js';
import type { LogRun } from '../read/runs.js';
import type { Chain } from './chain.js';
import type { LeaderContext } from './context.js';
import type { Destination } from './destination.js';
import { futureDates, isInFuture, type LogNotes } from './log-notes.js';
import type { Retention } from './retention.js';
import { ownHistory } from './takeover.js';
import { unrelatedProblem } from './timeline-record.js';

const OWN_DATA = "the cluster's data";
const CHOOSE =
  'an empty start cannot restore until `quorate backup prune --timeline` has deleted the unwanted timeline';
const HAS_CHILD = "continues this cluster's backup: a restored or copied cluster uses the same prefix";

/** The jobs that use a check's listing. */
interface Jobs {
  readonly notes: LogNotes;
  readonly retention: Retention;
  readonly destination: Destination;
}

export class BucketCheck {
  readonly #context: LeaderContext;
  readonly #chain: Chain;
  readonly #jobs: Jobs;
  /** Reading of the clock at which the next check is due. */
  #dueMs = Number.NEGATIVE_INFINITY;
  /** Reading of the clock when the ends of the chain were last looked for. */
  #endsMs: number;
  /** Reading of the clock when a file was last found missing. */
  #lostMs = Number.NEGATIVE_INFINITY;
  /** The date and the fulls of the last listing. The next listing skips the log before those fulls. */
  #listed: { readonly sinceMs: number; readonly fulls: readonly Full[] } | undefined;
  /** The check of the ancestors waits for this timeline's first full, because a restore ignores a timeline without data. */
  #areAncestorsDue = false;

  constructor(context: LeaderContext, chain: Chain, jobs: Jobs) {
    this.#context = context;
    this.#chain = chain;
    this.#jobs = jobs;
    this.#endsMs = context.clock.nowMs();
  }

  request(): void {
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  poll(): void {
    const { tasks, clock, limits } = this.#context;
    const { kind } = this.#chain.state;
    if (kind === 'files-lost' || clock.nowMs() >= this.#dueMs) tasks.start('check', () => this.#check());
    if (kind !== 'restorable') return;
    if (clock.nowMs() - this.#endsMs >= limits.slowPeriodMs) tasks.start('check-ends', () => this.#checkEnds());
    if (this.#areAncestorsDue) tasks.start('check-ancestors', () => this.#checkAncestors());
  }

  #checkEnds(): Promise<void> {
    this.#endsMs = this.#context.clock.nowMs();
    // The deletion that took a file may still be running, and take the middle of the new chain. Only a listing shows that.
    if (this.#endsMs - this.#lostMs < this.#context.limits.bucketCheckMs) this.request();
    return this.#chain.confirmBothEnds();
  }

  async #check(): Promise<void> {
    const { archive, attempts, clock, limits, leadership } = this.#context;
    const chain = this.#chain;
    await chain.confirmLastFile();
    // Retention follows each check, so a short time to keep needs frequent ones.
    this.#dueMs = clock.nowMs() + Math.min(limits.bucketCheckMs, Math.max(limits.keepMs, BACKUP_KEEP_MS.min));
    const before = chain.state;
    const expectedIndex = before.log?.end.index ?? 0;
    const { timeline, verdict } = await this.#list();
    if (isSharedWithCopy(timeline, leadership) || (before.kind === 'files-lost' && (await this.#isOfCopy(timeline))))
      return this.#context.foundCopy(chain.timeline);
    // A full or a gap that came during the listing has outdated its result.
    if (chain.state === before) this.#judgeChain(timeline, verdict, expectedIndex);
    this.#report(timeline);
    this.#jobs.notes.listed(timeline);
    this.#jobs.destination.listed(timeline);
    this.#jobs.retention.listed(timeline);
    this.#context.changed();
    // Somebody may have emptied the prefix.
    await attempts.repeated((signal) => orFault(archive.ensureTimeline(chain.timeline, signal)));
    await this.#checkNeighbours();
    this.#areAncestorsDue = chain.timeline.parent !== undefined;
    if (before.kind !== 'files-lost') return;
    this.#lostMs = clock.nowMs();
    chain.requireFull(undefined);
  }

  /** Lists the timeline, and asks how far a restore of its latest moment would come. */
  async #list(): Promise<{ readonly timeline: Timeline; readonly verdict: RestoreVerdict }> {
    const { archive, attempts, calendar, limits } = this.#context;
    const { id } = this.#chain.timeline;
    // An earlier leader has made a check at most one period before its last upload.
    const earlier = this.#listed ?? { sinceMs: (this.#chain.state.log?.end.timeMs ?? 0) - limits.bucketCheckMs };
    const sinceMs = calendar.dateMs();
    return await attempts.repeated(async (signal) => {
      const catalog = await readCatalog(archive, signal, { timeline: id, ...earlier });
      const timeline = catalog.timelines[0] as Timeline;
      this.#listed = { sinceMs, fulls: timeline.fulls };
      return { timeline, verdict: await restorable(archive, catalog, { evidence: 'listed', timeline: id, signal }) };
    });
  }

  /** Repeats the takeover's question for the files of other writers, because another disk may have been mounted. */
  async #isOfCopy({ id, runs, fulls }: Timeline): Promise<boolean> {
    const { archive, attempts, leadership } = this.#context;
    const isOthers = ({ writer }: LogRun | Full): boolean => !leadership.writers.includes(writer);
    const [run] = runs.filter(isOthers).toSorted((one, other) => other.last - one.last);
    return await attempts.repeated(async (signal) => {
      const tail = await readTail(archive, run?.lastFile, fulls.filter(isOthers), signal);
      const owner = await ownerOf(archive, tail, ownHistory(this.#context), signal);
      if (owner === 'unproven') await noteUnproven(archive, id, tail.lastIndex, signal);
      return owner === 'copy';
    });
  }

  #judgeChain(
    { fulls, runs, notes }: Timeline,
    { reading, reach, problem }: RestoreVerdict,
    expectedIndex: number,
  ): void {
    const { archive, report } = this.#context;
    const chain = this.#chain;
    const { state } = chain;
    if (state.kind !== 'unchecked' && state.kind !== 'restorable') return;
    const full = reading?.full;
    if (full === undefined || reach < expectedIndex) {
      report.uploadedIndex = reach;
      const gap = problem?.kind === 'damaged' ? problem.message : `the bucket lacks the entries after index ${reach}`;
      // The previous leader may have died during the timeline's first full. Nothing was restorable then, so nothing is lost.
      chain.requireFull(state.log, full === undefined && state.kind === 'unchecked' ? undefined : gap);
    } else if (isUnproven(full, notes)) {
      // The full may be a copy's. A new one makes the latest moment right.
      chain.requireFull(state.log);
    } else {
      const isKnown = state.kind === 'restorable' && state.full.index === full.index;
      const logBytes = isKnown ? state.logBytes : state.log.bytes - bytesAfter(runs, full.index);
      const isOutdated = full.keyId !== archive.keyId || fulls.filter(isUsable).slice(-1).some(isSuspect);
      chain.becomeRestorable(state.log, { full, logBytes, isOutdated });
    }
  }

  #report(timeline: Timeline): void {
    const { report, calendar } = this.#context;
    const { state } = this.#chain;
    report.warn('clock', futureDates(state.log?.end.timeMs ?? 0, calendar.dateMs()));
    report.warn('conflict', conflictWarning(timeline.fulls.filter(isInConflict), OWN_DATA));
    report.warn('damage', notedDamage(timeline).at(-1)?.message);
    report.warn('key', otherKey(timeline.fulls));
    report.warn('rehearsal', timeline.unreadRehearsal);
    const verifiedMs = timeline.rehearsal?.timeMs;
    report.dates.verifiedMs = isInFuture(verifiedMs ?? 0, calendar.dateMs()) ? undefined : verifiedMs;
    // This leader may have finished the first full since the listing.
    const ownMs = state.kind === 'restorable' ? state.full.timeMs : undefined;
    report.dates.earliestMs = this.#jobs.retention.planFor(timeline).earliest?.timeMs ?? ownMs;
  }

  /** A timeline that came later causes only a warning. Otherwise any misconfigured cluster could end another's backups. */
  async #checkNeighbours(): Promise<void> {
    const { archive, attempts, report } = this.#context;
    const records = await attempts.repeated((signal) => orFault(readTimelines(archive, signal)));
    if (records instanceof ArchiveError) return report.warn('neighbours', records.message);
    const { unrelated, children } = otherTimelines(records, this.#chain.timeline);
    const warnings = [...unrelated.map(unrelatedProblem), ...children.map((id) => `timeline ${id} ${HAS_CHILD}`)];
    report.warn('neighbours', warnings[0]);
  }

  /** Warns of what a restore would meet in the timelines that this one descends from. */
  async #checkAncestors(): Promise<void> {
    const { archive, attempts, report } = this.#context;
    const own = this.#chain.timeline;
    this.#areAncestorsDue = false;
    const catalog = await attempts.repeated((signal) => readCatalog(archive, signal, {}));
    const { problem } = await attempts.repeated((signal) =>
      restorable(archive, catalog, { evidence: 'listed', signal }),
    );
    const others = catalog.timelines.filter(({ id }) => id !== own.id);
    const parent = others.find(({ id }) => id === own.parent?.timeline);
    report.warn('choice', problem?.kind === 'ambiguous' ? `${CHOOSE}: ${problem.message}` : missedWrites(catalog, own));
    report.warn('parent-key', otherKey(parent?.fulls.filter(isFinished).slice(-1) ?? []));
    report.warn('parent-damage', others.flatMap(notedDamage).at(-1)?.message);
    report.warn('parent-conflict', conflictWarning(inheritedConflicts(catalog, own), OWN_DATA));
    this.#jobs.notes.listedParent(catalog, parent);
  }
}

/** Estimates the stored bytes of the entries after `index`. */
function bytesAfter(runs: readonly LogRun[], index: number): number {
  const share = ({ first, last }: LogRun): number =>
    Math.max(0, last - Math.max(first - 1, index)) / (last - first + 1);
  return runs.reduce((sum, run) => sum + run.bytes * share(run), 0);
}

/** Returns a warning if the member's keys cannot read one of the fulls. */
function otherKey(fulls: readonly Full[]): string | undefined {
  const problem = fulls.findLast((full) => full.problem?.kind === 'wrong-key')?.problem;
  return (
    problem &&
    `${problem.message}: newer files need this member's key, so keep both keys safe, and list both in the key file`
  );
}
