/**
 * Sends the reads of one run of a transaction's function. Reads that begin together, as in `Promise.all()`, share a
 * request.
 */

import type { MessageInit, RangeRequest } from '@quorate/proto';
import type { Backend } from '@quorate/store/backend/backend';
import { runOutsideTransactionScope } from '@quorate/store/backend/transaction-scope';
import type { Bounds } from '@quorate/store/common/bounds';
import { maySucceedAlone, StoreError } from '@quorate/store/common/errors';
import { type RangeData, REQUEST_RANGES_MAX, RevisionReads } from '@quorate/store/kv/revision-reads';

type Ranges = readonly MessageInit<RangeRequest>[];

interface Batch {
  readonly ranges: MessageInit<RangeRequest>[];
  readonly found: Promise<readonly RangeData[]>;
}

export class ReadBatcher {
  /** Whether a read has found the revision compacted. */
  isCompacted = false;
  readonly #backend: Backend;
  readonly #remaining: () => Bounds;
  readonly #reads: RevisionReads;
  #firstRead: Promise<unknown> | undefined;
  /** The batch that has yet to be sent. */
  #openBatch: Batch | undefined;

  constructor(backend: Backend, remaining: () => Bounds, revision: number) {
    this.#backend = backend;
    this.#remaining = remaining;
    this.#reads = new RevisionReads(backend, revision);
  }

  /** The revision of all reads, or 0 until the first read has ended. */
  get revision(): number {
    return this.#reads.revision;
  }

  async read(ranges: Ranges): Promise<readonly RangeData[]> {
    if (this.#openBatch === undefined || this.#openBatch.ranges.length + ranges.length > REQUEST_RANGES_MAX) {
      const gathered: Batch['ranges'] = [];
      this.#openBatch = { ranges: gathered, found: this.#send(gathered) };
    }
    const batch = this.#openBatch;
    const from = batch.ranges.length;
    for (const range of ranges) batch.ranges.push(range);
    try {
      return (await batch.found).slice(from, from + ranges.length);
    } catch (error) {
      if (batch.ranges.length === ranges.length || !maySucceedAlone(error)) throw error;
      return await this.#send(ranges);
    }
  }

  /** The first read takes the newest revision, and concurrent reads wait to learn that revision. */
  async #send(ranges: Ranges): Promise<readonly RangeData[]> {
    // Even without a first read, this waits for one microtask, in which the other reads join the batch.
    do await this.#firstRead;
    while (this.#firstRead !== undefined);
    if (this.#openBatch?.ranges === ranges) this.#openBatch = undefined;

    const reading = runOutsideTransactionScope(() => this.#request(ranges));
    if (this.revision === 0) {
      const ended = (): void => {
        this.#firstRead = undefined;
      };
      this.#firstRead = reading.then(ended, ended);
    }

    try {
      return await reading;
    } catch (error) {
      if (error instanceof StoreError && error.code === 'compacted') this.isCompacted = true;
      throw error;
    }
  }

  /** A single range is sent as a plain Range request, which allows a larger response than a transaction. */
  #request(ranges: Ranges): Promise<readonly RangeData[]> {
    const [range] = ranges;
    if (ranges.length > 1 || range?.rangeEnd === undefined) return this.#reads.ranges(ranges, this.#remaining);
    return this.#reads
      .read((revision, serializable) => this.#backend.range({ revision, serializable, ...range }, this.#remaining()))
      .then((found) => [found]);
  }
}
