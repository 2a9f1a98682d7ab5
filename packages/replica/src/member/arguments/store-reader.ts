/** Read access to the store for applications. Validates arguments and returns copies of the results. */

import {
  AbortedRead,
  type Alarm,
  type ErrorResponse,
  type Key,
  type KeyValue,
  type LeaseId,
  type LeaseInfo,
  type RangeInSlices,
  type RangeOperation,
  type RangeResponse,
  type Response,
  type StoreHash,
  type TxnOperation,
  wrapRangeInSlices,
} from '@quorate/store';
import { QuorateError, type StoreReader } from '../interface/api.js';
import { leaseId, rangeOperation, readOnlyTxn, storeKey } from './commands.js';
import { copyOfKeyValue, copyOfResponse } from './copies.js';
import { anyInteger, checks, invalidArgument } from './kinds.js';

export class CheckedStoreReader implements StoreReader {
  readonly #store: () => StoreReader;

  /** `store` is a function because installing a snapshot replaces the store object. */
  constructor(store: () => StoreReader) {
    this.#store = store;
  }

  get revision(): number {
    return this.#store().revision;
  }

  get compactRevision(): number {
    return this.#store().compactRevision;
  }

  get keyCount(): number {
    return this.#store().keyCount;
  }

  get bytes(): number {
    return this.#store().bytes;
  }

  get historyBytes(): number {
    return this.#store().historyBytes;
  }

  get streamBytes(): number {
    return this.#store().streamBytes;
  }

  get slabBytes(): number {
    return this.#store().slabBytes;
  }

  get timeMs(): number {
    return this.#store().timeMs;
  }

  get leaseCount(): number {
    return this.#store().leaseCount;
  }

  alarms(): readonly Alarm[] {
    return this.#store()
      .alarms()
      .map((alarm) => ({ ...alarm }));
  }

  lease(lease: LeaseId): LeaseInfo | undefined {
    const info = this.#store().lease(leaseId('lease', lease));
    return info && { ...info };
  }

  leases(): LeaseInfo[] {
    return this.#store()
      .leases()
      .map((info) => ({ ...info }));
  }

  leaseKeys(lease: LeaseId): Key[] {
    return [...this.#store().leaseKeys(leaseId('lease', lease))];
  }

  nextLeaseDeadline(): number | undefined {
    return this.#store().nextLeaseDeadline();
  }

  leasesDue(timeMs: number, max: number): LeaseId[] {
    return this.#store().leasesDue(anyInteger('timeMs', timeMs), checks.integer(0)('max', max));
  }

  get(key: Key): KeyValue | undefined {
    const found = this.#store().get(storeKey('key', key));
    return found && copyOfKeyValue(found);
  }

  range(operation: RangeOperation): RangeResponse | ErrorResponse {
    return copyOfResponse(this.#store().range(rangeOperation('operation', operation)));
  }

  rangeInSlices(operation: RangeOperation): RangeInSlices | ErrorResponse {
    const slices = this.#store().rangeInSlices(rangeOperation('operation', operation));
    if ('kind' in slices) return slices;

    let isReleased = false;
    return wrapRangeInSlices(slices, {
      next: () => {
        if (isReleased && !slices.isDone) {
          throw invalidArgument('cannot continue reading a range after it was released');
        }
        try {
          return slices.next().map(copyOfKeyValue);
        } catch (error) {
          throw error instanceof AbortedRead ? new QuorateError('busy', 'rejected', error.message) : error;
        }
      },
      release: () => {
        isReleased = true;
        slices.release();
      },
    });
  }

  query(operation: TxnOperation): Response {
    return copyOfResponse(this.#store().query(readOnlyTxn('operation', operation)));
  }

  hash(revision?: number): StoreHash | ErrorResponse {
    return this.#store().hash(checks.optional(anyInteger)('revision', revision));
  }

  stateHash(): number {
    return this.#store().stateHash();
  }
}
