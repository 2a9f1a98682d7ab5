/** Simulates a disk that hangs only for selected files. Operations on those files complete late. */
import type { EventQueue } from '../schedule.js';

export class FileStall {
  readonly #schedule: EventQueue;
  #pathPart: string | undefined;
  #waiting: (() => void)[] = [];

  constructor(schedule: EventQueue) {
    this.#schedule = schedule;
  }

  /** Starts stalling disk operations on files whose path contains `part`. Any earlier stall ends. */
  begin(part: string): void {
    this.end();
    this.#pathPart = part;
  }

  end(): void {
    this.#pathPart = undefined;
    // Schedule the waiting callbacks instead of running them here, because the member's code may be executing right
    // now.
    for (const run of this.#waiting.splice(0)) this.#schedule.after(0, run);
  }

  /**
   * Runs the completion callback of a disk operation on `path`. If that path is stalled, the callback waits until the
   * stall ends.
   */
  complete(path: string, completion: () => void): void {
    if (this.#pathPart !== undefined && path.includes(this.#pathPart)) this.#waiting.push(completion);
    else completion();
  }
}
