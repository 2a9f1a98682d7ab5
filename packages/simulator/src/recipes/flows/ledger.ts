/**
 * Checks jobs with parts, and repeats, by the revisions that a cluster commits. The rules, by name:
 *
 *   parts       a job with parts commits once, and only after each part has ended as its handler was told [J10]
 *   repeat      each planned time adds at most one run, none before the previous run has started, and a repeat
 *               ends only by its removal [J11]
 *   keys left   no key outlasts a finished or removed job, a removed repeat or destroy() [J12]
 *   job lost    a job that is neither done nor failed leaves its queue only by its removal
 */
import type { JobPart } from '@quorate/api';
import { jobIn, QueueKeys, type StoredJob } from '@quorate/queue/internal';
import { require } from '../../checks/violation.js';

export const PREFIX = 'flows/';
export const QUEUES: readonly string[] = [`${PREFIX}a`, `${PREFIX}b`];
/** The queue whose jobs fail if a part does. */
export const STRICT: string = `${PREFIX}b`;
/** The queue that is destroyed again and again. */
export const DOOMED: string = `${PREFIX}doomed`;
/** Prefix of the key that the completion of a job with parts writes. Its value is the handler's `job.parts`. */
export const EFFECTS: string = `${PREFIX}effects/`;

const REPEAT_IDS = '~repeat/';
/** The keys that remember an id for a while, and those of workers. Each must expire. */
const MAY_STAY = /^(done|\.queue\/(workers|remembered|added))\//;

export interface FlowTask {
  readonly workMs: number;
  readonly failureChance: number;
  /** The ids of the job's parts. Ids are unique in all queues, and a job's result is its id. */
  readonly parts?: readonly string[];
  /** The number of the plan, in a repeat and its runs. */
  readonly plan?: number;
}

export interface FlowChange {
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly value: Uint8Array;
  readonly lease: bigint;
}

export interface FlowJob {
  readonly queue: string;
  readonly id: string;
  readonly stored: StoredJob;
  state: 'queued' | JobPart['state'];
  /** Every way in which the job has ended. A failed job may be retried or removed. */
  readonly ends: Set<string>;
  /** The ledger's step at which the job was last added or retried. */
  queuedAt: number;
  /** The ledger's step at which the job was last claimed. */
  claimedAt: number;
}

export interface FlowRepeat {
  readonly queue: string;
  readonly id: string;
  plan: number | undefined;
  lastPlannedAt: number;
  lastRun?: string;
  runs: number;
}

export class FlowLedger {
  /** The present keys, with their leases. */
  readonly keys: Map<string, bigint> = new Map();
  readonly jobs: Map<string, FlowJob> = new Map();
  /** The present repeats, by their ids. */
  readonly repeats: Map<string, FlowRepeat> = new Map();
  /** The ids of the jobs and repeats whose removal has been asked for. */
  readonly removable: Set<string> = new Set();
  readonly #committed = new Set<string>();
  #step = 0;

  inState(state: FlowJob['state']): readonly FlowJob[] {
    return [...this.jobs.values()].filter((job) => job.state === state);
  }

  /** Takes the changes of one revision. */
  observe(changes: readonly FlowChange[]): void {
    this.#step += 1;
    const puts = new Set(changes.flatMap(({ type, key }) => (type === 'put' ? key : [])));
    const each = (type: FlowChange['type'], prefix: string, see: (id: string, value: Uint8Array) => void): void => {
      for (const change of changes) {
        if (change.type === type && change.key.startsWith(prefix)) see(change.key.slice(prefix.length), change.value);
      }
    };

    for (const queue of [...QUEUES, DOOMED]) {
      const keys = new QueueKeys(queue);
      each('delete', keys.of('jobs', ''), (id) => this.#onDeleted(keys, id, puts));
      each('delete', keys.of('failed', ''), (id) => {
        if (!puts.has(keys.of('jobs', id))) this.#onDeleted(keys, id, puts);
      });
      each('put', keys.of('jobs', ''), (id, value) => this.#onPut(queue, id, jobIn(value) as StoredJob));
    }
    each('put', EFFECTS, (id, value) => this.#onCommitted(id, JSON.parse(new TextDecoder().decode(value))));
    for (const queue of [...QUEUES, DOOMED]) {
      each('put', new QueueKeys(queue).of('claims', ''), (id) => {
        const job = this.jobs.get(id);
        if (job !== undefined) job.claimedAt = this.#step;
      });
    }

    for (const { type, key, lease } of changes) {
      if (type === 'put') this.keys.set(key, lease);
      else this.keys.delete(key);
    }
  }

  /** Checks a queue that has neither jobs nor repeats. */
  checkEmpty(queue: string): void {
    for (const [key, lease] of this.keys) {
      if (!key.startsWith(`${queue}/`)) continue;
      require(MAY_STAY.test(key.slice(queue.length + 1)) && lease !== 0n, 'keys left', () => `${key} still exists`);
    }
  }

  #onPut(queue: string, id: string, stored: StoredJob): void {
    if (id.startsWith(REPEAT_IDS)) {
      const name = id.slice(REPEAT_IDS.length);
      const repeat = this.repeats.get(name) ?? { queue, id: name, lastPlannedAt: 0, runs: 0 };
      this.repeats.set(name, Object.assign(repeat, { plan: (stored.value as FlowTask).plan }));
      return;
    }

    const earlier = this.jobs.get(id);
    if (earlier?.state === 'queued') return;
    if (stored.plannedAt !== undefined && earlier?.state !== 'failed') this.#onRun(id, stored);
    const ends = earlier?.ends ?? new Set();
    this.jobs.set(id, { queue, id, stored, state: 'queued', ends, queuedAt: this.#step, claimedAt: 0 });
  }

  #onRun(id: string, { plannedAt = 0, value }: StoredJob): void {
    const repeat = this.repeats.get(id.slice(0, id.indexOf('@')));
    require(repeat !== undefined, 'repeat', () => `a removed repeat has added the run ${id}`);
    require(repeat.plan === (value as FlowTask).plan, 'repeat', () => `a replaced plan has added the run ${id}`);
    require(plannedAt > repeat.lastPlannedAt, 'repeat', () =>
      `the run ${id} was added after the run for ${new Date(repeat.lastPlannedAt).toISOString()}`);
    const previous = this.jobs.get(repeat.lastRun ?? '');
    require(previous?.state !== 'queued' || previous.claimedAt > 0 || previous.ends.size > 0, 'repeat', () =>
      `the run ${id} was added although ${previous?.id} has not started`);
    repeat.lastRun = id;
    repeat.lastPlannedAt = plannedAt;
    repeat.runs += 1;
  }

  #onDeleted(keys: QueueKeys, id: string, puts: ReadonlySet<string>): void {
    const isDoomed = keys.name === DOOMED;
    if (id.startsWith(REPEAT_IDS)) {
      const name = id.slice(REPEAT_IDS.length);
      require(isDoomed || this.removable.has(name), 'repeat', () => `the repeat ${name} has died`);
      this.repeats.delete(name);
      return;
    }

    const job = this.jobs.get(id) as FlowJob;
    // A run that is done leaves no key.
    const isDone = puts.has(keys.of('done', id)) || job.stored.plannedAt !== undefined;
    job.state = puts.has(keys.of('failed', id)) ? 'failed' : isDone ? 'done' : 'removed';
    job.ends.add(job.state);
    require(job.state !== 'removed' || isDoomed || this.removable.has(id), 'job lost', () => `job ${id} has vanished`);
    require(job.state !== 'done' || job.stored.parts === undefined || puts.has(EFFECTS + id), 'parts', () =>
      `job ${id} is done without its completion`);
  }

  #onCommitted(id: string, told: readonly JobPart[]): void {
    const { queue, state, stored, claimedAt } = this.jobs.get(id) as FlowJob;
    require(state === 'done' && !this.#committed.has(id), 'parts', () =>
      `job ${id} has committed twice, or without being done`);
    this.#committed.add(id);

    const [given, added] = [told.map((part) => part.id).join(), (stored.value as FlowTask).parts?.join()];
    require(given === added, 'parts', () => `job ${id} has the parts [${added}], but its handler got [${given}]`);
    for (const { id: partId, state: toldState, result } of told) {
      const part = this.jobs.get(partId) as FlowJob;
      // A part may be retried while its parent runs. A retried part with a group does not hold its parent back.
      const isPending = part.state === 'queued' && part.queuedAt < claimedAt && part.stored.group === undefined;
      const isAllowed = toldState === 'done' || queue !== STRICT;
      const isRight = isAllowed && part.ends.has(toldState) && result === (toldState === 'done' ? partId : undefined);
      require(isRight && !isPending, 'parts', () =>
        `job ${id} has committed with its part ${partId} as ${toldState} (result ${String(result)}), but that part is ${part.state}`);
    }
  }
}
