/** A client that keeps adding jobs of several groups in transactions, and works on the jobs of every such client. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { ClientStore } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';

const GROUPS = 5;
/** Milliseconds between two jobs, which leave CPU time to the members. */
const PAUSE_MS = 250;
/** A slow machine must neither end a call nor take a job from its worker. */
export const PATIENCE_MS = 60_000;

export class BusyQueue {
  readonly #added: string[] = [];
  readonly #errors: unknown[] = [];
  readonly #stop = new AbortController();
  readonly #handled: string[];
  readonly #running: Promise<unknown>;

  /** `handled` receives the value of each job that runs. All clients of the queue share it. */
  constructor(store: ClientStore, prefix: string, handled: string[]) {
    this.#handled = handled;
    const queue = store.queue<string>('app/busy');
    const { signal } = this.#stop;
    const onError = (error: unknown): void => void this.#errors.push(error);
    const add = async (): Promise<void> => {
      for (let number = 0; !signal.aborted; number += 1) {
        const key = `${prefix}${number}`;
        await store.transact(
          async (tx) => {
            assert.equal(await tx.get(key), undefined);
            tx.put(key, '');
            tx.do(await queue.prepare(key, { group: String(number % GROUPS) }));
          },
          { deadlineMs: PATIENCE_MS },
        );
        this.#added.push(key);
        await delay(PAUSE_MS);
      }
    };
    const work = queue.work(({ value }) => void handled.push(value), {
      parallel: GROUPS,
      ttlMs: PATIENCE_MS,
      signal,
      onFailure: onError,
    });
    this.#running = Promise.all([add().catch(onError), work.catch(onError)]);
  }

  /** Asserts that no call has failed, and that each job so far runs once. */
  async check(): Promise<void> {
    const count = this.#added.length + GROUPS;
    const isDone = (): boolean =>
      this.#added.length >= count && this.#added.slice(0, count).every((key) => this.#handled.includes(key));
    await waitUntil(() => this.#errors.length > 0 || isDone(), 'the jobs have run');
    assert.deepEqual(this.#errors, []);
    assert.equal(new Set(this.#handled).size, this.#handled.length, 'no job runs twice');
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }
}
