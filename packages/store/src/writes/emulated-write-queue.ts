/**
 * Lets one store's emulated writes (emulated-write.ts) of the same keys run one at a time. If n of them ran at once,
 * each round would have one winner, which makes n² attempts.
 *
 * A write that has lost to another process leaves the line, because against a stream of foreign writes, one attempt at
 * a time would commit less. It returns once it loses to a write of its own store.
 */
import { backoffMs } from '@quorate/common/backoff';
import type { Backend } from '../backend/backend.js';
import { type Bounds, bounded } from '../common/bounds.js';
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { cancelledError } from '../common/signals.js';

/** Maximum backoff in milliseconds after a write conflict. */
const PAUSE_MS_MAX = 50;

/** The running writes of one set of keys. */
interface Line {
  writes: number;
  commits: number;
  /** Number of attempts that have ended without a response from the store. */
  outages: number;
  /** The end of the last attempt that was queued, or undefined if that attempt is over. */
  last: Promise<void> | undefined;
}

/** Resolves with undefined after a conflict. */
type Attempt<Result> = () => Promise<Result | undefined>;

export class EmulatedWriteQueue {
  readonly #backend: Pick<Backend, 'clock' | 'random'>;
  readonly #lines = new Map<string, Line>();

  constructor(backend: Pick<Backend, 'clock' | 'random'>) {
    this.#backend = backend;
  }

  /** Makes attempts until one has no conflict. `name` stands for the write's keys. */
  async run<Result>(name: string, remaining: () => Bounds, attempt: Attempt<Result>): Promise<Result> {
    const line = this.#lines.get(name) ?? { writes: 0, commits: 0, outages: 0, last: undefined };
    this.#lines.set(name, line);
    line.writes += 1;

    let commitsBefore = 0;
    const counted: Attempt<Result> = async () => {
      commitsBefore = line.commits;
      const result = await attempt();
      if (result !== undefined) line.commits += 1;
      return result;
    };

    try {
      for (let attempts = 1; ; attempts += 1) {
        const isQueued = attempts === 1 || line.commits > commitsBefore;
        const result = await (isQueued ? this.#enqueue(line, remaining, counted) : counted());
        if (result !== undefined) return result;

        const { signal } = remaining();
        await pause(this.#backend.clock, this.#backend.random() * backoffMs(attempts, 1, PAUSE_MS_MAX), signal);
        if (signal?.aborted === true) throw cancelledError(signal);
      }
    } finally {
      if (--line.writes === 0) this.#lines.delete(name);
    }
  }

  async #enqueue<Result>(line: Line, remaining: () => Bounds, attempt: Attempt<Result>): Promise<Result | undefined> {
    const { last: before, outages } = line;
    let end!: () => void;
    const ended = new Promise<void>((resolve) => (end = resolve));
    // A write that gives up while it waits must not let the next one overtake those before it.
    const place = before?.then(() => ended) ?? ended;
    line.last = place;
    void place.then(() => {
      if (line.last === place) line.last = undefined;
    });

    try {
      if (before !== undefined) await bounded(this.#backend.clock, remaining(), 'rejected', () => before);
      // During an outage, each write would otherwise wait for the timeouts of all those before it.
      if (line.outages > outages) end();
      return await attempt().catch((error: unknown) => {
        const kind = error instanceof StoreError ? error.kind : undefined;
        if (kind === 'unavailable' || kind === 'outcome-unknown') line.outages += 1;
        throw error;
      });
    } finally {
      end();
    }
  }
}
