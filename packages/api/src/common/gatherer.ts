/**
 * Batches small writes of one kind into a transaction, because a request's overhead costs a member more than such a write. A write is sent
 * at once unless another is in flight. It then waits for the writes that follow in the same iteration of the event loop.
 */
import type { Bounds } from './bounds.js';
import { StoreError } from './errors.js';
import { onAbort } from './signals.js';
import { CALLS } from './tracing.js';

/** Sends writes in one transaction, and returns a result for each. */
export type Send<Item, Answer> = (items: readonly Item[]) => Promise<readonly (Answer | Promise<Answer>)[]>;

interface Gathered<Item, Answer> {
  readonly item: Item;
  readonly resolve: (answer: Answer | Promise<Answer>) => void;
  readonly reject: (error: unknown) => void;
}

/** The kinds of error with which a single write can fail its whole batch. The writes are then retried one by one. */
const CONTAGIOUS: readonly string[] = ['no-space', 'denied', 'invalid'];

/** Whether a call may be batched with others. A deadline, a signal and a trace belong to one call. */
export function mayShare({ signal, deadlineMs }: Bounds): boolean {
  return signal === undefined && deadlineMs === undefined && !CALLS.isOn;
}

export class Gatherer<Item, Answer> {
  readonly #send: Send<Item, Answer>;
  readonly #itemsMax: number;
  readonly #draining: AbortSignal;
  readonly #gathered = new Map<unknown, Gathered<Item, Answer>>();
  #inFlight = 0;
  #isFlushDue = false;

  /** No write waits once `draining` is aborted, so each is sent before its store closes. */
  constructor(send: Send<Item, Answer>, itemsMax: number, draining: AbortSignal) {
    this.#send = send;
    this.#itemsMax = itemsMax;
    this.#draining = draining;
  }

  /** Writes with the same `key` never share a transaction. */
  add(item: Item, key: unknown = item): Promise<Answer> {
    if (this.#gathered.has(key)) this.flush();
    return new Promise((resolve, reject) => {
      this.#gathered.set(key, { item, resolve, reject });
      if (this.#inFlight === 0 || this.#gathered.size === this.#itemsMax || this.#draining.aborted) this.flush();
      else this.#flushSoon();
    });
  }

  /** Sends the waiting writes. Call this before a write that must not overtake them. */
  flush(): void {
    if (this.#gathered.size === 0) return;
    const writes = [...this.#gathered.values()];
    this.#gathered.clear();
    void this.#together(writes);
  }

  /** Browsers lack setImmediate(), and a test may have replaced it. Each response flushes too, so no write depends on it. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    const stopListening = onAbort(this.#draining, () => this.flush());
    (globalThis.setImmediate ?? queueMicrotask)(() => {
      this.#isFlushDue = false;
      stopListening();
      this.flush();
    });
  }

  async #together(writes: readonly Gathered<Item, Answer>[]): Promise<void> {
    this.#inFlight++;
    try {
      const answers = await this.#send(writes.map(({ item }) => item));
      for (const [at, { resolve }] of writes.entries()) resolve(answers[at] as Answer | Promise<Answer>);
    } catch (error) {
      const isOfOne = error instanceof StoreError && error.outcome !== 'unknown' && CONTAGIOUS.includes(error.kind);
      for (const write of writes) {
        if (isOfOne && writes.length > 1) void this.#together([write]);
        else write.reject(error);
      }
    }
    this.#inFlight--;
    this.flush();
  }
}
