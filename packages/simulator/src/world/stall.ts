/** Simulates a disk that hangs for selected files, by delaying the completion of their operations. */
import type { Schedule } from './schedule.js';

export class Stall {
  readonly #schedule: Schedule;
  #part: string | undefined;
  #waiting: (() => void)[] = [];

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Delays completions for files whose path contains `part`, and for no others. */
  begin(part: string): void {
    this.end();
    this.#part = part;
  }

  end(): void {
    this.#part = undefined;
    // Defer the completions, because a call into the member may be in progress.
    for (const run of this.#waiting.splice(0)) this.#schedule.after(0, run);
  }

  /** Runs the completion of an operation on `path`: now, or when the stall ends. */
  complete(path: string, completion: () => void): void {
    if (this.#part !== undefined && path.includes(this.#part)) this.#waiting.push(completion);
    else completion();
  }
}
