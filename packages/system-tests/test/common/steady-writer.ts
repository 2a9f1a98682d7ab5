/** A client that keeps writing new keys, and remembers which writes were acknowledged. */

import { setTimeout as delay } from 'node:timers/promises';
import type { Client, Store } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';

/** Milliseconds between two writes, which leave CPU time to the members. */
const PAUSE_MS = 20;
/** Number of new acknowledgements that show that the cluster takes writes. */
const WRITES = 10;

export class SteadyWriter {
  readonly acknowledged: string[] = [];
  readonly errors: unknown[] = [];
  readonly #prefix: string;
  readonly #running: Promise<void>;
  readonly #idlePauseMs: number;
  /** The number of acknowledgements that goesOn() waits for. */
  #wanted = 0;
  #isStopping = false;

  /**
   * `idlePauseMs` is the pause while nobody waits in goesOn(). A long one keeps the CPU time of a test low on a slow
   * machine.
   */
  constructor(store: Store, prefix: string, idlePauseMs: number = PAUSE_MS, deadlineMs = 3_000) {
    this.#prefix = prefix;
    this.#idlePauseMs = idlePauseMs;
    this.#running = this.#write(store, deadlineMs);
  }

  async #write(store: Store, deadlineMs: number): Promise<void> {
    for (let number = 0; !this.#isStopping; number += 1) {
      const key = `${this.#prefix}${number}`;
      try {
        await store.kv.put(key, key, { deadlineMs });
        this.acknowledged.push(key);
      } catch (error) {
        this.errors.push(error);
      }
      await delay(this.acknowledged.length < this.#wanted ? PAUSE_MS : this.#idlePauseMs);
    }
  }

  async goesOn(): Promise<void> {
    const wanted = this.acknowledged.length + WRITES;
    this.#wanted = wanted;
    const evidence = (): string => `last error: ${String(this.errors.at(-1))}`;
    await waitUntil(() => this.acknowledged.length >= wanted, 'more writes are acknowledged', { evidence });
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#running;
  }

  /** Returns the acknowledged keys that the client does not find with their values. */
  async missingAt(client: Client, keys: readonly string[] = [...this.acknowledged]): Promise<readonly string[]> {
    const { keyValues } = await storeOf(client).kv.range({ prefix: this.#prefix });
    const found = new Set(keyValues.filter(({ key, value }) => key.equals(value)).map(({ key }) => key.toString()));
    return keys.filter((key) => !found.has(key));
  }
}
