/**
 * Reports when jobs leave a queue. All waiters of one store and queue share a watch, which ends with the last of them.
 */

import { backoffMs } from '@quorate/common/backoff';
import { isHistoryGap, isTransient, retryUntilAborted } from '@quorate/recipes/common/retry';
import { onAbort } from '@quorate/runtime/on-abort';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { BasicStore } from '@quorate/store/basic-store';
import { linkSignals } from '@quorate/store/common/signals';
import type { QueueKeys } from '../common/keys.js';
import { QueueReader } from '../common/reader.js';

/**
 * Milliseconds after which the jobs are read again. A read detects a frozen member much sooner than an idle watch does.
 */
const REREAD_MS = 1_000;
const REREAD_MS_MAX = 8_000;
/**
 * Shortest pause in milliseconds for each awaited job, so that the rate of reads has a limit however many jobs there
 * are.
 */
const REREAD_MS_PER_JOB = 2;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

const stores = new WeakMap<BasicStore, Map<string, JobEndWatcher>>();

/** Resolves once the job has been absent from the queue, and rejects when the signal is aborted. */
export function waitForJobEnd(store: BasicStore, keys: QueueKeys, id: string, signal: AbortSignal): Promise<void> {
  const queues = stores.get(store) ?? new Map<string, JobEndWatcher>();
  const prefix = keys.of('jobs', '');
  const departures = queues.get(prefix) ?? new JobEndWatcher(store, keys, () => queues.delete(prefix));
  stores.set(store, queues.set(prefix, departures));
  return departures.wait(prefix + id, signal);
}

class JobEndWatcher {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #prefix: string;
  /** The waiters, by the keys of their jobs. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #ended = new AbortController();
  /** Number of rereads since the last waiter was added. The pause between rereads grows with it. */
  #quietRounds = 0;

  constructor(store: BasicStore, keys: QueueKeys, onEnd: () => void) {
    this.#store = store;
    this.#keys = keys;
    this.#prefix = keys.of('jobs', '');
    onAbort(this.#ended.signal, onEnd);
    this.#follow().catch((error: unknown) => {
      this.#ended.abort();
      for (const waiters of this.#waiters.values()) for (const { reject } of waiters) reject(error);
    });
  }

  wait(key: string, signal: AbortSignal): Promise<void> {
    const waiters = this.#waiters.get(key) ?? new Set();
    let waiter: Waiter;
    let stopListening: () => void;
    this.#quietRounds = 0;

    return new Promise<void>((resolve, reject) => {
      waiter = { resolve, reject };
      this.#waiters.set(key, waiters.add(waiter));
      stopListening = onAbort(signal, () => reject(signal.reason as Error));
      // The watch may have passed the job's deletion already.
      this.#store.kv.range({ key, countOnly: true, signal }).then(({ count }) => count === 0 && resolve(), reject);
    }).finally(() => {
      stopListening();
      waiters.delete(waiter);
      if (waiters.size === 0) this.#waiters.delete(key);
      if (this.#waiters.size === 0) this.#ended.abort();
    });
  }

  async #follow(): Promise<void> {
    const { signal } = this.#ended;
    const round = async (): Promise<void> => {
      // The revision comes first, so that the watch also covers the waiters that come during the reads.
      const { revision } = await this.#store.kv.range({ key: this.#prefix, countOnly: true, signal });
      await this.#reread();
      if (!signal.aborted) await this.#watch(revision + 1);
    };
    while (!signal.aborted) {
      await retryUntilAborted(this.#store, signal, round, (error) => isTransient(error) || isHistoryGap(error));
    }
  }

  async #reread(): Promise<void> {
    const keys = [...this.#waiters.keys()];
    const reader = new QueueReader(this.#store, this.#keys, () => ({ signal: this.#ended.signal }));
    for (const [at, found] of (await reader.get(keys)).entries()) {
      if (found === undefined) this.#wake(keys[at] as string);
    }
  }

  /** Watches until the next read is due. */
  async #watch(startRevision: number): Promise<void> {
    const controller = linkSignals(this.#ended.signal);
    const pauseMs = backoffMs(this.#quietRounds++, REREAD_MS, REREAD_MS_MAX);
    const waitMs = Math.max(pauseMs, this.#waiters.size * REREAD_MS_PER_JOB);
    const stopTimer = this.#store.clock.after(waitMs, () => controller.abort());

    try {
      const deletions = this.#store.watch({
        prefix: this.#prefix,
        startRevision,
        noPut: true,
        signal: controller.signal,
      });
      for await (const { keyValue } of deletions) this.#wake(decodeUtf8(keyValue.key));
    } finally {
      stopTimer();
      controller.end();
    }
  }

  #wake(key: string): void {
    for (const { resolve } of this.#waiters.get(key) ?? []) resolve();
  }
}
