/**
 * The queue of passwords that wait to be hashed. Jobs run one at a time, and round-robin between client addresses
 * (sources), so that a flood of logins from one address delays another address by one job.
 */

/** Maximum number of jobs, including the running one. A full queue takes about 13 s to drain. */
const JOBS_MAX = 128;
/** The `source` of jobs that no unauthenticated client can trigger, such as hashing a new password. */
const INTERNAL_SOURCE = '';

/** The password hashing queue is full. */
export class PasswordsBusyError extends Error {
  override readonly name: string = 'PasswordsBusyError';
}

interface PasswordTask {
  /** Runs the job and settles its promise. Never rejects. */
  readonly run: () => Promise<void>;
  readonly reject: (error: Error) => void;
}

export class PasswordQueue {
  /** The waiting jobs of each source that has any, in round-robin order. */
  readonly #queues = new Map<string, PasswordTask[]>();
  #jobs = 0;

  /**
   * Queues a job. The job is skipped if isWanted() returns false when the job is about to start. May reject with a
   * PasswordsBusyError.
   */
  run<Value>(
    work: () => Promise<Value>,
    source: string = INTERNAL_SOURCE,
    isWanted: () => boolean = () => true,
  ): Promise<Value> {
    const begin = async (): Promise<Value> => {
      if (!isWanted()) throw new PasswordsBusyError('the caller cancelled the request');
      return await work();
    };

    return new Promise((resolve, reject) => {
      const queue = this.#queues.get(source) ?? [];
      queue.push({ run: () => begin().then(resolve, reject), reject });
      this.#queues.set(source, queue);
      this.#jobs += 1;
      if (this.#jobs > JOBS_MAX) this.#shed(source, queue);
      else if (this.#jobs === 1) void this.#drain();
    });
  }

  /**
   * Refuses the newest job of the source that has the most jobs. In a tie, the job that has just arrived is refused.
   */
  #shed(source: string, queue: PasswordTask[]): void {
    let longest = { source, line: queue };
    for (const [other, jobs] of this.#queues) {
      if (jobs.length > longest.line.length) longest = { source: other, line: jobs };
    }
    const job = longest.line.pop();
    if (longest.line.length === 0) this.#queues.delete(longest.source);
    this.#jobs -= 1;
    job?.reject(new PasswordsBusyError('too many passwords are waiting to be checked; try again in a few seconds'));
  }

  async #drain(): Promise<void> {
    // The loop also visits the entries that are added while it runs. Adding a source again moves it to the end.
    for (const [source, queue] of this.#queues) {
      const job = queue.shift();
      this.#queues.delete(source);
      if (queue.length > 0) this.#queues.set(source, queue);
      await job?.run();
      this.#jobs -= 1;
    }
  }
}
