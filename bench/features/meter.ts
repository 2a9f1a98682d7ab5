/** Measures the CPU time and the memory of one run: those of this process, of its server and of its commands. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** A server counts as idle once it uses less than a quarter of a period of this many milliseconds. */
const IDLE_MS = 3;
const IDLE_CHECKS_MAX = 100;

export interface Cost {
  readonly cpuMs: number;
  readonly bytes: number;
}

export interface Server {
  readonly pid: number;
  /** Absent for a server that does not run on Node.js. */
  readonly heldBytes?: () => Promise<number>;
}

/** The flags that heldBytes() needs. Without the second, V8 frees dead buffers only some time after a collection. */
export const NODE_FLAGS: readonly string[] = ['--expose-gc', '--no-concurrent-array-buffer-sweeping'];

/** Returns the bytes of this process's heap and buffers that are still reachable. */
export function heldBytes(): number {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/**
 * Leaves out V8's helper threads. In runs as short as these they mostly compile, which takes up to three times as long
 * as the job, and which a running program has behind it.
 */
function cpuMsOf(pid: number): number {
  const folder = `/proc/${pid}/task`;
  const read = (thread: string, file: string): string => readFileSync(`${folder}/${thread}/${file}`, 'latin1');
  const threads = readdirSync(folder).filter((thread) => !read(thread, 'comm').includes('V8Worker'));
  return threads.reduce((sum, thread) => sum + Number.parseInt(read(thread, 'schedstat'), 10), 0) / 1e6;
}

export class Meter {
  readonly #server: Server | undefined;
  readonly #hasMemory: boolean;
  /** The reading of the CPU clock that counts as zero. */
  #zeroMs = 0;
  /** The memory of each process at the start. */
  #zeroBytes: readonly number[] = [];
  #peakBytes: readonly number[] | undefined;
  #commands: Cost = { cpuMs: 0, bytes: 0 };

  constructor(server: Server | undefined, hasMemory: boolean) {
    this.#server = server;
    this.#hasMemory = hasMemory;
  }

  async restart(): Promise<void> {
    this.#zeroBytes = await this.#bytes();
    await this.#idle();
    this.#commands = { cpuMs: 0, bytes: 0 };
    this.#zeroMs = this.#cpuMs();
  }

  /** Takes the memory now. The garbage collections that this needs do not count. */
  async atPeak(): Promise<void> {
    const pausedMs = this.#cpuMs();
    this.#peakBytes = await this.#bytes();
    this.#zeroMs += this.#cpuMs() - pausedMs;
  }

  /** Adds the cost of a process that has ended. */
  add({ cpuMs, bytes }: Cost): void {
    this.#commands = { cpuMs: this.#commands.cpuMs + cpuMs, bytes: Math.max(this.#commands.bytes, bytes) };
  }

  async stop(): Promise<Cost> {
    const cpuMs = this.#cpuMs() - this.#zeroMs + this.#commands.cpuMs;
    // A server that frees the log of earlier runs must not hide the growth of the program.
    const held = this.#peakBytes ?? (await this.#bytes());
    const grown = held.map((bytes, at) => Math.max(0, bytes - (this.#zeroBytes[at] ?? 0)));
    return { cpuMs, bytes: grown.reduce((sum, bytes) => sum + bytes, this.#commands.bytes) };
  }

  #cpuMs(): number {
    // This call makes Linux update the time of the running thread.
    process.cpuUsage();
    return cpuMsOf(process.pid) + (this.#server === undefined ? 0 : cpuMsOf(this.#server.pid));
  }

  async #bytes(): Promise<readonly number[]> {
    if (!this.#hasMemory) return [];
    const atServer = this.#server?.heldBytes?.();
    return [heldBytes(), (await atServer) ?? 0];
  }

  /** Waits for the end of the server's background work, such as a compaction. */
  async #idle(): Promise<void> {
    for (let checks = 0; this.#server !== undefined && checks < IDLE_CHECKS_MAX; checks++) {
      const beforeMs = cpuMsOf(this.#server.pid);
      await sleep(IDLE_MS);
      if (cpuMsOf(this.#server.pid) - beforeMs < IDLE_MS / 4) return;
    }
  }
}
