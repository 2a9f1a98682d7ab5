/**
 * The permits of a queue's rate limit, as a dispatcher sees them. A limit of `count` jobs has the permits 1 to `count`.
 * Each claim takes a free one by writing its key, which expires after `perMs`. So the store keeps the limit, however
 * many dispatchers there are.
 */

export class Permits {
  readonly #taken = new Set<number>();
  /** The id of the job with which each permit is on offer. */
  readonly #offered = new Map<number, string>();
  #last: number;

  /** Dispatchers begin at different permits, so that their workers rarely want the same. */
  constructor(random: number) {
    this.#last = Math.floor(random * 2 ** 30);
  }

  get size(): number {
    return this.#taken.size + this.#offered.size;
  }

  /** Records a change of a permit's key. Returns the id of the job whose offer the change has invalidated, if any. */
  onChange(permit: number, isTaken: boolean): string | undefined {
    if (isTaken) this.#taken.add(permit);
    else this.#taken.delete(permit);
    return isTaken ? this.#offered.get(permit) : undefined;
  }

  /**
   * Sets a free permit aside for a job. Permits expire in the order in which they were taken, so the search is short.
   */
  reserve(count: number, id: string): number | undefined {
    if (this.size >= count) return undefined;
    do this.#last = (this.#last % count) + 1;
    while (this.#taken.has(this.#last) || this.#offered.has(this.#last));
    this.#offered.set(this.#last, id);
    return this.#last;
  }

  release(permit: number): void {
    this.#offered.delete(permit);
  }
}
