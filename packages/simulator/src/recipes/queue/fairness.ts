/**
 * Checks a queue's fairness (docs/guide/queue-patterns.md) by the revisions that the cluster commits, once faults have
 * ended. The rules:
 *
 *   turn       a ready job waits for one job of each other group, the ungrouped jobs that were ready before it, and
 *              SLACK_PER_SLOT [J8]
 *   free slot  no slot stays free for long while a job may run [J9]
 */
import type { KeyValue, StoreEvent } from '@quorate/state-machine';
import { require } from '../../checks/violation.js';
import { type JobLedger, type JobRecord, KEYS, type LedgerOptions } from './ledger.js';

/** Number of jobs per worker slot that may overtake a ready job, because they had already been offered to workers. */
const SLACK_PER_SLOT = 6;
/** Milliseconds allowed for a job to be selected, offered to a worker and claimed, including a few lost responses. */
const DISPATCH_ALLOWANCE_MS = 1_000;
const IDLE_SLOT_MS_MAX = 5_000;

type FairnessOptions = Pick<LedgerOptions, 'nowMs' | 'rateLimit' | 'groupParallel'>;

interface JobWait {
  readonly revision: number;
  readonly sinceMs: number;
  /** The groups that have started a job during the wait. */
  readonly servedGroups: Set<string>;
  /** The ids of the jobs that have unfairly started before the waiting job. */
  readonly overtakers: string[];
}

export class FairnessChecker {
  /** Virtual time from which the rules hold. */
  enforceFromMs: number = Number.POSITIVE_INFINITY;
  readonly #ledger: JobLedger;
  readonly #options: FairnessOptions;
  readonly #keys = new Map<string, KeyValue>();
  #waits = new Map<JobRecord, JobWait>();
  #freeSinceMs: number | undefined;

  constructor(ledger: JobLedger, options: FairnessOptions) {
    this.#ledger = ledger;
    this.#options = options;
  }

  /** Call this after JobLedger.observe() has processed the same events. */
  observe(events: readonly StoreEvent[]): void {
    const claims = KEYS.of('claims', '');
    if (!events.some(({ keyValue }) => keyValue.key.startsWith(KEYS.prefix))) return;
    for (const { type, keyValue } of events) {
      const { key } = keyValue;
      if (type === 'put') this.#keys.set(key, keyValue);
      else this.#keys.delete(key);
      if (type === 'put' && key.startsWith(claims)) this.#onJobStarted(this.#ledger.recordOf(key.slice(claims.length)));
    }
    const since = { revision: events[0]?.keyValue.modRevision ?? 0, sinceMs: this.#options.nowMs() };
    const waitOf = (job: JobRecord): JobWait =>
      this.#waits.get(job) ?? { ...since, servedGroups: new Set(), overtakers: [] };
    this.#waits = new Map(this.#readyJobs().map((job) => [job, waitOf(job)]));
    this.checkSlots();
  }

  /** Call this regularly, because a queue that is stuck commits nothing. */
  checkSlots(): void {
    const { rateLimit, nowMs } = this.#options;
    const ready = [...this.#waits.keys()];
    const isWasted =
      nowMs() >= this.enforceFromMs &&
      ready.length > 0 &&
      // A job that has crashed may have to run alone, and a process then rightly keeps its other slots free.
      !this.#ledger.queued.some((job) => this.#hasCrashed(job)) &&
      this.#withPrefix(KEYS.permits).length < (rateLimit?.count ?? Number.POSITIVE_INFINITY) &&
      this.#withPrefix(KEYS.of('claims', '')).length < this.#slots;
    this.#freeSinceMs = isWasted ? (this.#freeSinceMs ?? nowMs()) : undefined;
    require(nowMs() - (this.#freeSinceMs ?? nowMs()) < IDLE_SLOT_MS_MAX, 'free slot', () =>
      `a worker slot was idle for ${IDLE_SLOT_MS_MAX} ms while jobs [${ready.map(({ id }) => id).join()}] were ready`);
  }

  #onJobStarted(starter: JobRecord): void {
    const { id, group, priority } = starter;
    const readyRevision = this.#waits.get(starter)?.revision ?? Number.POSITIVE_INFINITY;
    // Slots are free between two jobs, so a queue that still starts short jobs may never show all of them busy.
    this.#freeSinceMs = undefined;
    for (const [job, { revision, sinceMs, servedGroups: served, overtakers }] of this.#waits) {
      if (job === starter || job.priority !== priority || this.#hasCrashed(job)) continue;
      if (this.#options.nowMs() < Math.max(sinceMs + DISPATCH_ALLOWANCE_MS, this.enforceFromMs)) continue;
      if (group === undefined ? readyRevision > revision : served.has(group)) overtakers.push(id);
      if (group !== undefined) served.add(group);
      require(overtakers.length <= SLACK_PER_SLOT * this.#slots, 'turn', () =>
        `job ${job.id} was overtaken by jobs [${overtakers.join()}] (${this.#slots} slots)`);
    }
  }

  #readyJobs(): readonly JobRecord[] {
    const { queued } = this.#ledger;
    const isHeld = ({ id }: JobRecord): boolean =>
      this.#keys.has(KEYS.of('claims', id)) || this.#keys.has(KEYS.of('delays', id));
    const hasTurn = (job: JobRecord): boolean => {
      const earlier = queued.slice(0, queued.indexOf(job)).filter(({ group }) => group === job.group);
      return earlier.length < this.#options.groupParallel && earlier.every(isHeld);
    };
    return queued.filter((job) => !isHeld(job) && (job.group === undefined || hasTurn(job)));
  }

  /**
   * Each claim writes one of the job's two attempt markers, and a recorded result deletes both. A surplus of marker
   * writes thus means a crash.
   */
  #hasCrashed({ id }: JobRecord): boolean {
    const versionOf = (key: string): number => this.#keys.get(key)?.version ?? 0;
    return (
      versionOf(KEYS.marker('alone', id)) + versionOf(KEYS.marker('shared', id)) > versionOf(KEYS.of('claims', id))
    );
  }

  get #slots(): number {
    const workers = this.#withPrefix(KEYS.workers).map(
      ({ value }) => JSON.parse(new TextDecoder().decode(value)) as { parallel: number },
    );
    return workers.reduce((sum, { parallel }) => sum + parallel, 0);
  }

  #withPrefix(prefix: string): readonly KeyValue[] {
    return [...this.#keys.values()].filter(({ key }) => key.startsWith(prefix));
  }
}
