/**
 * Lets a small heap grow further before V8 collects its old generation.
 *
 * V8 sets the next collection threshold in proportion to the live heap. With few keys the live heap is tiny, because
 * values, versions and the log are stored off-heap. A few megabytes of writes then trigger a useless full collection.
 * This happens several times a second and delays requests. So this module lets a small heap grow by GROWTH_BYTES
 * between collections. Large heaps keep V8's default. See docs/internals/decisions/garbage-collector.md.
 *
 * These alternatives were measured on 2 cores and rejected:
 * - A young generation of 4 MiB, an initial one of 16 MiB, or single-threaded collection: no gain for puts or startup
 *   time.
 * - Other sizes of the young generation, tried in the simulator: no gain.
 * - --v8-pool-size=1 (one helper thread instead of four): better latency for a minute, but pauses of up to 295 ms in a
 *   ten-minute run.
 * - Switching parallel or concurrent marking off at run time: crashes, or twice the p99.9 latency.
 * - A lower priority for the collector's threads: pauses of 50 to 80 ms.
 * - SharedArrayBuffer for values: V8 does not count these buffers, so unreachable ones fill the memory before they are
 *   collected.
 */
import { getHeapStatistics } from 'node:v8';
import { machineMemory } from '@quorate/member/starting';
import { isFlagGiven, setFlag } from './v8-flags.js';

export const GROWTH_BYTES: number = 96 * 1024 * 1024;
/** The allowed heap growth (GROWTH_BYTES) is limited to this fraction of the machine's or container's memory. */
const GROWTH_SHARE = 0.1;
const V8_DEFAULT_PERCENT = 0;
const FLAG = '--heap-growing-percent';
const ADJUST_INTERVAL_MS = 2_000;

/** The V8 functions that HeapGrowth depends on. Tests substitute a fake. */
export interface Engine {
  /** Options that the process was started with. */
  readonly flags: readonly string[];
  /** Bytes of objects in the heap, including garbage; at least 1. */
  usedBytes(): number;
  setFlag(flag: string): void;
}

export class HeapGrowth {
  readonly #engine: Engine;
  readonly #growthBytes: number;
  #percent = V8_DEFAULT_PERCENT;

  /** `memoryBytes` is the total memory of the machine or container. */
  constructor(engine: Engine, memoryBytes: number) {
    this.#engine = engine;
    this.#growthBytes = Math.min(GROWTH_BYTES, GROWTH_SHARE * memoryBytes);
  }

  /**
   * Sets --heap-growing-percent for the current heap size. V8 reads the flag after each collection, so call this
   * regularly.
   */
  adjust(): void {
    const { flags } = this.#engine;
    if (isFlagGiven(FLAG, flags)) return;
    const times = Math.floor(this.#growthBytes / this.#engine.usedBytes());
    const percent = times === 0 ? V8_DEFAULT_PERCENT : 100 * times;
    if (percent === this.#percent) return;
    this.#percent = percent;
    this.#engine.setFlag(`${FLAG}=${percent}`);
  }
}

/** Keeps adjusting the heap growth for the lifetime of the process. */
export function letSmallHeapGrow(): void {
  const engine: Engine = {
    flags: process.execArgv,
    usedBytes: () => getHeapStatistics().used_heap_size,
    setFlag,
  };
  const growth = new HeapGrowth(engine, machineMemory().totalBytes);
  growth.adjust();
  setInterval(() => growth.adjust(), ADJUST_INTERVAL_MS).unref();
}
