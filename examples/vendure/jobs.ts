import { randomUUID } from 'node:crypto';
import { type JobListOptions, JobState } from '@vendure/common/lib/generated-types';
import {
  type ID,
  type InspectableJobQueueStrategy,
  Job,
  Logger,
  type PaginatedList,
} from '@vendure/core';
import { type Job as Attempt, JobError, type QueuedJob, type Store } from 'quorate/client';

type Payload = Pick<Job, 'data' | 'retries'>;
type Handler = (job: Job) => Promise<unknown>;

const PREFIX = 'vendure/queues/';
const KEEP_MS = 24 * 3_600_000;
/** Attempts beyond Vendure's own. Most of its jobs have no retries, but must survive a crash. */
const CRASHES = 3;
const STATES = {
  waiting: JobState.PENDING,
  delayed: JobState.RETRYING,
  running: JobState.RUNNING,
  done: JobState.COMPLETED,
  failed: JobState.FAILED,
};

/** Vendure looks a job up by its id alone, so an id has the form `QUEUE:UUID`. */
const queueNameOf = (id: ID) => String(id).replace(/:[^:]*$/, '');

export class QuorateJobs implements InspectableJobQueueStrategy {
  readonly useEntityIdStrategyForJobIds = false;
  private readonly workers = new Map<string, { stopping: AbortController; ended: Promise<void> }>();

  constructor(private readonly store: Store) {}

  async add({ queueName, data, retries }: Job): Promise<Job> {
    const id = `${queueName}:${randomUUID()}`;
    // Vendure adds jobs in event handlers, where a rejection would end the process.
    const options = { id, attempts: 1 + retries + CRASHES, deadlineMs: Infinity };
    await this.queue(queueName).add({ data, retries }, options);
    return new Job({ id, queueName, data, retries });
  }

  async start(queueName: string, handler: Handler): Promise<void> {
    const stopping = new AbortController();
    // work() waits out any outage. Other errors, such as a missing permission, end the process.
    const ended = this.queue(queueName).work(
      (attempt, { signal }) => this.run(attempt, signal, handler),
      { signal: stopping.signal, ttlMs: 30_000, graceMs: 20_000 },
    );
    this.workers.set(queueName, { stopping, ended });
  }

  async stop(queueName: string): Promise<void> {
    const worker = this.workers.get(queueName);
    worker?.stopping.abort();
    await worker?.ended;
  }

  async findOne(id: ID): Promise<Job | undefined> {
    const queued = await this.queue(queueNameOf(id)).get(String(id));
    return queued && (await this.toVendure(queued));
  }

  async findManyById(ids: ID[]): Promise<Job[]> {
    const jobs = await Promise.all(ids.map((id) => this.findOne(id)));
    return jobs.filter((job) => job !== undefined);
  }

  /** Lists the newest jobs first, and filters only by queue, state and `isSettled`. */
  async findMany({ filter, skip, take }: JobListOptions = {}): Promise<PaginatedList<Job>> {
    const jobs = (await this.jobsOf(filter?.queueName?.eq ? [filter.queueName.eq] : []))
      .filter(({ state }) => state === (filter?.state?.eq ?? state))
      .filter(({ isSettled }) => isSettled === (filter?.isSettled?.eq ?? isSettled));
    jobs.sort((one, other) => other.createdAt.getTime() - one.createdAt.getTime());
    return { items: jobs.slice(skip ?? 0).slice(0, take ?? 100), totalItems: jobs.length };
  }

  /** A cancelled job is deleted, so it leaves the list. */
  async cancelJob(id: ID): Promise<Job | undefined> {
    const job = await this.findOne(id);
    if (job && !job.isSettled && (await this.remove(job))) job.cancel();
    return job;
  }

  async removeSettledJobs(queueNames: string[] = [], olderThan?: Date): Promise<number> {
    const limit = olderThan ?? new Date();
    let removed = 0;
    for (const job of await this.jobsOf(queueNames)) {
      if (job.settledAt && job.settledAt < limit && (await this.remove(job))) removed += 1;
    }
    return removed;
  }

  private async run(attempt: Attempt<Payload>, signal: AbortSignal, handler: Handler) {
    const { id, value } = attempt;
    const job = new Job({
      ...value,
      id,
      queueName: queueNameOf(id),
      attempts: attempt.attempt - 1,
    });
    job.start();
    signal.addEventListener('abort', () => job.cancel());

    // Each write waits for the previous one, so that the progress never goes back.
    let saving: Promise<unknown> = Promise.resolve();
    job.on('progress', () => {
      saving = saving
        .then(() => this.progress(id).put(job.progress, { fence: attempt, ttlMs: KEEP_MS }))
        .catch((error) => Logger.verbose(`The progress of ${id} was not saved: ${error}`));
    });

    try {
      const result = await handler(job);
      // A handler may return early once it is cancelled, and its job is then not done.
      signal.throwIfAborted();
      return result;
    } catch (cause) {
      signal.throwIfAborted();
      throw new JobError('the job failed', { cause, retry: attempt.attempt <= value.retries });
    }
  }

  /** No name means all queues. */
  private async jobsOf(queueNames: string[]): Promise<Job[]> {
    // A job that finishes meanwhile is in both listings.
    const jobs = new Map<string, Job>();
    for (const name of await this.store.queues({ prefix: PREFIX })) {
      if (queueNames.length > 0 && !queueNames.includes(name.slice(PREFIX.length))) continue;

      const queue = this.store.queue<Payload>(name);
      for (const listing of [queue.jobs(), queue.jobs({ state: 'done' })]) {
        for await (const queued of listing) jobs.set(queued.id, await this.toVendure(queued));
      }
    }
    return [...jobs.values()];
  }

  private async toVendure(queued: QueuedJob<Payload>): Promise<Job> {
    const { id, state, value, failures, result, error } = queued;
    const settledAt = state === 'failed' ? queued.failedAt : queued.doneAt;
    const progress = state === 'running' ? await this.progress(id).get() : 0;

    return new Job({
      ...value,
      id,
      queueName: queueNameOf(id),
      state: STATES[state],
      progress: state === 'done' ? 100 : progress,
      attempts: state === 'running' || state === 'done' ? failures + 1 : failures,
      result,
      error,
      createdAt: new Date(queued.addedAt ?? 0),
      settledAt: settledAt === undefined ? undefined : new Date(settledAt),
    });
  }

  private remove(job: Job): Promise<boolean> {
    return this.queue(job.queueName).remove(String(job.id));
  }

  private queue(name: string) {
    return this.store.queue<Payload>(PREFIX + name, { keepDoneMs: KEEP_MS, keepFailedMs: KEEP_MS });
  }

  private progress(id: string) {
    return this.store.value(`vendure/progress/${id}`).json({ initial: 0 });
  }
}
