/** The steps that a worker takes only for a part or a parent (parts.ts), around the write of the job's result. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { usageOf } from '@quorate/recipes/common/usage';
import type { Condition, Operation, TxnResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { expiringLease } from '../add/expiring-leases.js';
import type { QueueKeys } from '../common/keys.js';
import { leaseOperations, type PartEnd } from '../common/parts.js';

/** Milliseconds by which the keys of a failed job's parts outlast that job, whose write may have to wait. */
const MARGIN_MS = 60_000;
/** Bytes above the quota that the results of parts may take: half of the space that is reserved for workers. */
const RESERVE_BYTES = 2 * 1024 * 1024;

/** Repeats a write while the store is unreachable or full. Returns undefined once the signal is aborted. */
type WithRetries = <Result>(signal: AbortSignal, write: () => Promise<Result>) => Promise<Result | undefined>;

export class PartWrites {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #withRetries: WithRetries;
  /** The queues of parents for which mayWrite() has not failed. */
  readonly #writableQueues = new Map<string, Promise<boolean>>();
  /** The last write of a part's result into the store's reserved space. */
  #reserveWrite: Promise<unknown> = Promise.resolve();

  constructor(store: BasicStore, keys: QueueKeys, withRetries: WithRetries) {
    this.#store = store;
    this.#keys = keys;
    this.#withRetries = withRetries;
  }

  /** Whether the user may record the end of a part in a parent's queue. The store checks a write that it never runs. */
  mayWrite(keys: QueueKeys, signal: AbortSignal): Promise<boolean> {
    const names = [keys.part('', 0), keys.of('delays', '')];
    const never = names.map((name) => when.version(name, '<', 0));
    const deletions = names.map((name) => op.delete(name));
    const known =
      this.#writableQueues.get(keys.name) ??
      this.#withRetries(signal, () => commitWithReserve(this.#store, never, deletions)).then(
        () => true,
        (error: unknown) => {
          this.#writableQueues.delete(keys.name);
          return !(error instanceof StoreError) || error.kind !== 'denied';
        },
      );
    this.#writableQueues.set(keys.name, known);
    return known;
  }

  /** Makes mayWrite() ask the store again. */
  forgetPermissions(): void {
    this.#writableQueues.clear();
  }

  /**
   * Writes the result of a part into the store's reserved space, or throws `refusal` if the result does not fit. Only
   * the end of all its parts lets a parent free their space, so a store that is full of parts could otherwise never
   * drain.
   */
  writeIntoReserve({ record }: PartEnd, refusal: StoreError, write: () => Promise<TxnResult>): Promise<TxnResult> {
    // The writes take turns, because concurrent ones would all find the same free space.
    const written = this.#reserveWrite.then(async () => {
      const usage = await usageOf(this.#store, {}).catch(() => undefined);
      if (usage === undefined || usage.liveBytes + record.length >= usage.quotaBytes + RESERVE_BYTES) throw refusal;
      return await write();
    });
    this.#reserveWrite = written.catch(() => {});
    return written;
  }

  /** A failed job keeps the keys of its parts for retry(). Returns the operations that let them expire with the job. */
  async expiryOperations(id: string, count: number, keepMs: number, isHeld: Condition): Promise<readonly Operation[]> {
    // remove() or destroy() may have deleted the job and its claim meanwhile. A new key would then outlast the job.
    const key = `${this.#keys.parts(id)}expiry`;
    const grant = (): Promise<bigint> => expiringLease(this.#store, key, keepMs + MARGIN_MS, [isHeld]);
    return leaseOperations(this.#keys, id, count, (await this.#withRetries(this.#store.closed, grant)) ?? 0n);
  }
}
