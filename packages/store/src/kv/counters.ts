/**
 * Shared counters. While a write to a key is in flight, further increments from this process are batched into the next
 * write.
 */

import type { CallOptions } from '../arguments/call-options.js';
import type { Operation } from '../backend/backend.js';
import { op } from '../backend/operations.js';
import { isInTransactionScope } from '../backend/transaction-scope.js';
import { StoreError } from '../common/errors.js';
import { keyIdOf, octets } from '../common/octets.js';
import type { Guards, Writes } from '../writes/writes.js';
import type { IncrementOptions } from './kv-options.js';

interface PendingIncrement {
  readonly by: number;
  readonly resolve: (total: number) => void;
  readonly reject: (error: unknown) => void;
}

export class Counters {
  readonly #writes: Writes;
  /** For each key, the increments that are waiting for the in-flight write to complete. */
  readonly #waiting = new Map<string, PendingIncrement[]>();

  constructor(writes: Writes) {
    this.#writes = writes;
  }

  /** Increments a counter and returns its new value. Calls with options are not batched. */
  async add(key: Uint8Array, by: number, options: Omit<IncrementOptions, 'by'>): Promise<number> {
    // A batch is sent in one caller's async context, so a transaction would miss its function's increment, or see those
    // of others.
    if (isInTransactionScope() || Object.values(options).some((option) => option !== undefined)) {
      return await this.#write(key, by, options);
    }

    const id = keyIdOf(key);
    const waiting = this.#waiting.get(id);
    return await new Promise((resolve, reject) => {
      const addition = { by, resolve, reject };
      if (waiting !== undefined) {
        waiting.push(addition);
        return;
      }
      this.#waiting.set(id, [addition]);
      void this.#run(id, key);
    });
  }

  async #run(id: string, key: Uint8Array): Promise<void> {
    for (;;) {
      const batch = this.#waiting.get(id) ?? [];
      if (batch.length === 0) {
        this.#waiting.delete(id);
        return;
      }

      this.#waiting.set(id, []);
      try {
        const sum = batch.reduce((total, { by }) => total + by, 0);
        let total = (await this.#write(key, sum, {})) - sum;
        for (const { by, resolve } of batch) {
          total += by;
          resolve(total);
        }
      } catch (error) {
        // One invalid increment must not fail the whole batch, so retry each separately.
        const isShared = batch.length > 1 && error instanceof StoreError && error.kind === 'invalid';
        for (const { by, resolve, reject } of batch) {
          if (isShared) await this.#write(key, by, {}).then(resolve, reject);
          else reject(error);
        }
      }
    }
  }

  async #write(key: Uint8Array, by: number, options: Omit<IncrementOptions, 'by'>): Promise<number> {
    const { ttlMs, min, max, ...call } = options;
    return Number(await runUpdate(this.#writes, op.increment(key, by, { ttlMs, min, max }), call));
  }
}

/**
 * Runs an increment, append or merge and returns the new value. A repeated call with the same `once` id returns the
 * first call's result.
 */
export async function runUpdate(writes: Writes, operation: Operation, options: CallOptions & Guards): Promise<Buffer> {
  const transaction = { compare: [], success: [operation], failure: [], note: { text: operation } };
  const { results, first } = await writes.run(transaction, options);
  if (first !== undefined) return first.value;
  const [put] = results;
  return (put?.kind === 'put' ? put.value : undefined) ?? octets('');
}
