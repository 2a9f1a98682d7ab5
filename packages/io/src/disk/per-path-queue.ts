/**
 * Runs operations on the same path in order, and those on different paths in parallel. Used by both the real and the
 * simulated disk.
 */
interface Operation {
  readonly paths: readonly string[];
  readonly start: (finished: () => void) => void;
  /** Number of unfinished earlier operations on the same paths. */
  waitsFor: number;
  readonly dependents: Operation[];
}

/** Maximum number of file paths that keep their entry in the map while no operation on them is pending. */
const IDLE_PATHS_MAX = 64;

export class PerPathQueue {
  /**
   * The last unfinished operation on each path. An entry stays in the map after its operation ends, so that the
   * frequent writes to the log file can reuse the entry.
   */
  readonly #last = new Map<string, { operation: Operation | undefined }>();
  #unfinished = 0;

  get unfinished(): number {
    return this.#unfinished;
  }

  /**
   * Calls `start` once all earlier operations on these paths have finished. If none is pending, calls `start`
   * immediately.
   */
  run(paths: readonly string[], start: (finished: () => void) => void): void {
    const operation: Operation = { paths, start, waitsFor: 0, dependents: [] };
    this.#unfinished += 1;
    for (const path of paths) {
      const entry = this.#entry(path);
      const before = entry.operation;
      if (before !== undefined && before !== operation) {
        before.dependents.push(operation);
        operation.waitsFor += 1;
      }
      entry.operation = operation;
    }
    if (operation.waitsFor === 0) this.#start(operation);
  }

  #entry(path: string): { operation: Operation | undefined } {
    const known = this.#last.get(path);
    if (known !== undefined) return known;
    const entry = { operation: undefined };
    this.#last.set(path, entry);
    return entry;
  }

  #start(operation: Operation): void {
    operation.start(() => this.#finish(operation));
  }

  #finish(operation: Operation): void {
    this.#unfinished -= 1;
    for (const path of operation.paths) {
      const entry = this.#last.get(path);
      if (entry?.operation === operation) entry.operation = undefined;
    }
    for (const dependent of operation.dependents) {
      dependent.waitsFor -= 1;
      if (dependent.waitsFor === 0) this.#start(dependent);
    }
    if (this.#unfinished === 0 && this.#last.size > IDLE_PATHS_MAX) this.#last.clear();
  }
}
