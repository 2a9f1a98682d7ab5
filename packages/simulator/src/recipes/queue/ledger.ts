/**
 * Checks a queue by the revisions that the cluster commits, and by what the handlers have done. The rules, by name:
 *
 *   job lost        a job leaves the queue only after its handler has returned, after its last attempt, or by a
 *                   removal [J1]
 *   job stuck       every job ends once the faults have stopped, and leaves no marker key behind [J2]
 *   one claim       only a queued job without a claim or a delay is claimed [J3]
 *   one completion  a job is added once, and its completion commits once: with its deletion, for its latest claim [J4]
 *   group           a group's jobs are claimed in order, and only its oldest ones, up to its limit [J5]
 *   rate limit      no period has more claims than the limit allows [J6]
 *   attempt         an attempt counts only if its handler has failed, or its process was disrupted (disruptions.ts)
 *                   [J7]
 */
import { jobIn, QueueKeys, type StoredJob } from '@quorate/queue/internal';
import type { KeyValue, StateMachine, StoreEvent } from '@quorate/state-machine';
import { require } from '../../checks/violation.js';
import { entriesOf } from '../check-helpers.js';

export const KEYS: QueueKeys = new QueueKeys('work');
/**
 * Prefix of the keys that completions write. Each has a job's id in its name, and the revision of the claim as its
 * value.
 */
export const EFFECTS_PREFIX = 'effects/';

export interface LedgerOptions {
  readonly attempts: number;
  readonly rateLimit?: { readonly count: number; readonly perMs: number };
  /** The limit of every group. */
  readonly groupParallel: number;
  nowMs(): number;
  mayHaveCrashed(process: string, claimedMs: number): boolean;
}

export interface JobRecord {
  readonly id: string;
  readonly group: string | undefined;
  readonly priority: number;
  state: 'queued' | 'done' | 'failed' | 'removed';
  /** True once an operator has asked to remove the job. */
  mayBeRemoved?: true;
  /** True once the job has had a claim or a delay, so that a later job of its group may start. */
  mayBePassed?: true;
  /** The latest claim, which may have ended. */
  claim?: { readonly revision: number; readonly process: string; readonly atMs: number };
  /** The revisions of the claims that may count as attempts. */
  readonly failedClaims: Set<number>;
  /**
   * Maps the revision of each claim whose handler has returned to whether the handler added a write to the job's
   * completion.
   */
  readonly returnedClaims: Map<number, boolean>;
}

export class JobLedger {
  /** Virtual time at which a job was last added or has last ended. */
  lastProgressMs = 0;
  readonly #options: LedgerOptions;
  /** The jobs in the order in which they were added. */
  readonly #records = new Map<string, JobRecord>();
  /** The revision at which each present key was last written. */
  readonly #modRevisions = new Map<string, number>();
  /** The time of each job claim in milliseconds, on the clock by which keys expire. */
  readonly #claimTimesMs: number[] = [];

  constructor(options: LedgerOptions) {
    this.#options = options;
  }

  get queued(): readonly JobRecord[] {
    return [...this.#records.values()].filter(({ state }) => state === 'queued');
  }

  /** Whether a group's lock or one of its places is taken. The key of the limit does not count. */
  get hasGroupKeys(): boolean {
    const prefixes = [KEYS.groups, KEYS.places];
    return [...this.#modRevisions.keys()].some(
      (key) => key !== KEYS.places && prefixes.some((one) => key.startsWith(one)),
    );
  }

  recordOf(id: string): JobRecord {
    const record = this.#records.get(id);
    require(record !== undefined, 'job lost', () => `job ${id} was never stored`);
    return record;
  }

  observe(events: readonly StoreEvent[], keyTimeMs: number): void {
    for (const { type, keyValue } of events) {
      if (type === 'put') this.#modRevisions.set(keyValue.key, keyValue.modRevision);
      else this.#modRevisions.delete(keyValue.key);
    }

    const each = (wanted: StoreEvent['type'], prefix: string, see: (id: string, found: KeyValue) => void): void => {
      for (const { type, keyValue } of events) {
        if (type === wanted && keyValue.key.startsWith(prefix)) see(keyValue.key.slice(prefix.length), keyValue);
      }
    };
    each('put', KEYS.of('jobs', ''), (id, found) =>
      found.version === 1 ? this.#onJobAdded(id, found) : this.#checkAttemptCount(id, found),
    );
    each('put', KEYS.of('delays', ''), (id) => (this.recordOf(id).mayBePassed = true));
    each('put', KEYS.of('failed', ''), (id, found) => this.#checkAttemptCount(id, found));
    each('put', EFFECTS_PREFIX, (id, found) => this.#checkCompletion(id, found));
    each('delete', KEYS.of('jobs', ''), (id, found) => this.#onJobDeleted(id, found));
    each('delete', KEYS.of('claims', ''), (id) => this.#onClaimReleased(id));
    each('put', KEYS.of('claims', ''), (id, found) => {
      this.#onJobClaimed(id, found);
      this.#checkRateLimit(keyTimeMs);
    });
  }

  /** Checks the final state, in which every job has ended. */
  verify(state: StateMachine): void {
    for (const { name } of entriesOf(state, KEYS.prefix)) {
      const mayStay =
        /^(done|failed|\.queue\/(workers|remembered|permits|results|clearing))\/|^\.queue\/places\/$/.test(name);
      require(mayStay, 'job stuck', () => `key ${name} still exists after its job finished`);
    }
  }

  #onJobAdded(id: string, { value }: KeyValue): void {
    require(!this.#records.has(id), 'one completion', () => `job ${id} was queued again after it finished`);
    const { group, priority = 0 } = jobIn(value) as StoredJob;
    this.#records.set(id, { id, group, priority, state: 'queued', failedClaims: new Set(), returnedClaims: new Map() });
    this.lastProgressMs = this.#options.nowMs();
  }

  #checkAttemptCount(id: string, { value }: KeyValue): void {
    const { failures, excused = 0, error } = jobIn(value) as StoredJob;
    const { size } = this.recordOf(id).failedClaims;
    require(failures + excused <= size, 'attempt', () =>
      `job ${id} has ${failures + excused} failed attempts on record, but only ${size} occurred; last error: ${error}`);
  }

  #checkCompletion(id: string, { value }: KeyValue): void {
    const { state, claim } = this.recordOf(id);
    const revision = Number(new TextDecoder().decode(value));
    require(state === 'queued' && !this.#modRevisions.has(KEYS.of('jobs', id)), 'one completion', () =>
      `the completion of job ${id} (state ${state}) was committed without deleting the job`);
    require(revision === claim?.revision, 'one completion', () =>
      `job ${id} was completed under a stale claim (revision ${revision}, latest ${claim?.revision})`);
  }

  #onJobDeleted(id: string, { modRevision }: KeyValue): void {
    const record = this.recordOf(id);
    const { claim, failedClaims: spent, returnedClaims: returned } = record;
    const isWritten = (key: string): boolean => this.#modRevisions.get(key) === modRevision;

    this.lastProgressMs = this.#options.nowMs();
    if (record.mayBeRemoved && !isWritten(KEYS.of('failed', id)) && !isWritten(KEYS.of('done', id))) {
      record.state = 'removed';
      return;
    }

    record.state = isWritten(KEYS.of('failed', id)) ? 'failed' : 'done';
    if (record.state === 'failed') {
      require(spent.size >= this.#options.attempts, 'job lost', () =>
        `job ${id} was marked as failed after only ${spent.size} attempts`);
      return;
    }

    const hasEffect = returned.get(claim?.revision ?? 0);
    require(hasEffect !== undefined, 'job lost', () => `job ${id} was deleted before its latest handler returned`);
    require(isWritten(KEYS.of('done', id)), 'job lost', () => `job ${id} was deleted without being recorded as done`);
    require(hasEffect === isWritten(EFFECTS_PREFIX + id), 'one completion', () =>
      `job ${id} is done, but its completion was not committed`);
  }

  /** Handles the end of a worker's claim on a job. If the claim's attempt marker remains, the queue counts a crash. */
  #onClaimReleased(id: string): void {
    const { claim, failedClaims: spent } = this.recordOf(id);
    const marks = [KEYS.marker('alone', id), KEYS.marker('shared', id)];
    if (claim === undefined || !marks.some((mark) => this.#modRevisions.get(mark) === claim.revision)) return;
    require(this.#options.mayHaveCrashed(claim.process, claim.atMs), 'attempt', () =>
      `job ${id} (claimed at revision ${claim.revision}) recorded a worker crash, but ${claim.process} was healthy`);
    spent.add(claim.revision);
  }

  #onJobClaimed(id: string, { value, version, modRevision }: KeyValue): void {
    const record = this.recordOf(id);
    const { state, group } = record;
    const was = version > 1 ? 'claimed' : this.#modRevisions.has(KEYS.of('delays', id)) ? 'delayed' : state;
    require(was === 'queued', 'one claim', () => `job ${id} was claimed while it was ${was}`);
    record.claim = { revision: modRevision, process: new TextDecoder().decode(value), atMs: this.#options.nowMs() };
    record.mayBePassed = true;
    if (group === undefined) return;

    const { groupParallel } = this.#options;
    const line = this.queued.filter((other) => other.group === group);
    const running = line.filter((other) => this.#modRevisions.has(KEYS.of('claims', other.id)));
    require(running.length <= groupParallel, 'group', () =>
      `jobs [${running.map((other) => other.id).join()}] in group ${group} are claimed at the same time`);
    const earlier = line.slice(0, line.indexOf(record));
    const overtaken = earlier.length < groupParallel ? earlier.find((other) => !other.mayBePassed) : earlier[0];
    require(overtaken === undefined, 'group', () => `job ${id} overtook job ${overtaken?.id} in group ${group}`);
  }

  #checkRateLimit(keyTimeMs: number): void {
    if (this.#options.rateLimit === undefined) return;
    const { count, perMs } = this.#options.rateLimit;
    const spanMs = keyTimeMs - (this.#claimTimesMs.at(-count) ?? Number.NEGATIVE_INFINITY);
    require(spanMs >= perMs, 'rate limit', () =>
      `${count + 1} jobs started within ${spanMs} ms, but the limit is ${count} per ${perMs} ms`);
    this.#claimTimesMs.push(keyTimeMs);
  }
}
