/**
 * Limits the file operations on a backup directory. An operation on a network mount that hangs cannot be cancelled, and
 * holds one of the four threads that also sync the member's log. Without a limit, repeated attempts would take all four
 * and stop the member's writes.
 */
const RUNNING_MAX = 2;

export class DiskQueue {
  /** One queue for each directory, however often it is opened. */
  static readonly #queues = new Map<string, DiskQueue>();
  readonly #waiting = new Set<() => void>();
  #running = 0;

  static of(directory: string): DiskQueue {
    const queue = DiskQueue.#queues.get(directory) ?? new DiskQueue();
    DiskQueue.#queues.set(directory, queue);
    return queue;
  }

  /**
   * `work` runs one file operation at a time. An abort rejects at once, but running work keeps its slot until it ends.
   */
  run<Result>(work: () => Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();

      const abort = (): void => {
        this.#waiting.delete(start);
        reject(signal?.reason);
      };
      const start = (): void => {
        this.#waiting.delete(start);
        this.#running++;
        void work()
          .then(resolve, reject)
          .finally(() => {
            signal?.removeEventListener('abort', abort);
            this.#running--;
            this.#waiting.values().next().value?.();
          });
      };

      signal?.addEventListener('abort', abort, { once: true });
      if (this.#running < RUNNING_MAX) start();
      else this.#waiting.add(start);
    });
  }
}
