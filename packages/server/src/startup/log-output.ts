/**
 * Writes log lines to standard error without blocking on a slow reader.
 *
 * Pipes, sockets and terminals use non-blocking writes, and unwritten lines are buffered in memory. Files are written
 * on Node's thread pool. Lines are dropped if the buffer would exceed BUFFERED_BYTES_MAX or a write fails (a full disk,
 * a closed terminal). The number of dropped lines is reported once writes succeed again.
 */
import { constants, fstatSync, openSync, write, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { operatingSystem } from '@quorate/io/node';

/** Maximum bytes of buffered lines. */
export const BUFFERED_BYTES_MAX: number = 1024 * 1024;
/** Delay before retrying a write after EAGAIN. */
const RETRY_MS = 20;
/** Timeout for flushing the buffer at exit. */
const EXIT_FLUSH_TIMEOUT_MS = 500;
const LINE_BREAK = Buffer.from('\n');

/** A file descriptor, and whether a write to it can block. */
export interface LineTarget {
  readonly fd: number;
  readonly blocks: boolean;
}

interface PendingWrite {
  bytes: Buffer;
  /** Set by writeWhole(). Its caller awaits each write, so these bytes do not count towards the buffer limit. */
  readonly done?: (error: Error | null) => void;
}

export class LineOutput {
  readonly #target: LineTarget;
  readonly #onLost: (lines: number) => void;
  readonly #pendingWrites: PendingWrite[] = [];
  #waitingBytes = 0;
  /** Whether an asynchronous write or a retry timer is pending. */
  #isBusy = false;
  /** Whether a part of the first waiting line has been written. */
  #isPartlyWritten = false;
  /** Whether the last line was written only in part. If so, a line break must be written before the next line. */
  #isCutOff = false;
  #linesLost = 0;
  #linesReported = 0;

  /**
   * `onLost` is called when writing succeeds again after lines were dropped. It receives the number of lines dropped
   * since its last call.
   */
  constructor(target: LineTarget, onLost: (lines: number) => void) {
    this.#target = target;
    this.#onLost = onLost;
  }

  /** Number of log lines dropped since startup. */
  get linesLost(): number {
    return this.#linesLost;
  }

  /** Queues a line, which must include its trailing newline. Never throws or blocks. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes + bytes.length > BUFFERED_BYTES_MAX) {
      this.#linesLost += 1;
      return;
    }
    this.#pendingWrites.push({ bytes });
    this.#waitingBytes += bytes.length;
    if (!this.#isBusy) this.#writeWaiting();
  }

  /**
   * Queues whole lines of any length, and settles when they have been written. The caller must await that before its
   * next call.
   */
  writeWhole(lines: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pendingWrites.push({ bytes: lines, done: (error) => (error === null ? resolve() : reject(error)) });
      if (!this.#isBusy) this.#writeWaiting();
    });
  }

  /** Writes the waiting lines before the process ends. Gives up after EXIT_FLUSH_TIMEOUT_MS. */
  flushAtExit(): void {
    const deadlineMs = performance.now() + EXIT_FLUSH_TIMEOUT_MS;
    // If a write is still running on the thread pool, give it a moment to finish, so that the lines stay in order in
    // the file.
    if (this.#isBusy && this.#target.blocks) {
      blockThread();
      this.#takeResult(null, this.#next().length);
    }
    this.#isBusy = true;
    this.#writeUntil(deadlineMs);
    this.#reportLost();
    this.#writeUntil(deadlineMs);
  }

  #writeUntil(deadlineMs: number): void {
    while (this.#pendingWrites.length > 0 && performance.now() < deadlineMs) {
      if (!this.#writeNow()) blockThread();
    }
  }

  #writeWaiting(): void {
    while (this.#pendingWrites.length > 0) {
      if (this.#target.blocks) {
        this.#isBusy = true;
        write(this.#target.fd, this.#next(), (error, written) => {
          this.#takeResult(error, written);
          this.#resume();
        });
        return;
      }

      if (!this.#writeNow()) {
        this.#isBusy = true;
        setTimeout(() => this.#resume(), RETRY_MS).unref();
        return;
      }
    }
  }

  #resume(): void {
    this.#isBusy = false;
    this.#writeWaiting();
  }

  /** Writes synchronously. Returns false if the write would block. */
  #writeNow(): boolean {
    try {
      return this.#takeResult(null, writeSync(this.#target.fd, this.#next()));
    } catch (error) {
      return this.#takeResult(error as NodeJS.ErrnoException, 0);
    }
  }

  #next(): Buffer {
    return this.#isCutOff ? LINE_BREAK : (this.#pendingWrites[0]?.bytes ?? LINE_BREAK);
  }

  /** Handles the result of a write. Returns false if the write must be retried later. */
  #takeResult(error: NodeJS.ErrnoException | null, written: number): boolean {
    if (error?.code === 'EAGAIN') return false;
    const first = this.#pendingWrites[0] ?? { bytes: LINE_BREAK };
    const { bytes: line, done } = first;

    if (error === null && this.#isCutOff) {
      this.#isCutOff = false;
      return true;
    }
    if (error === null && written < line.length) {
      first.bytes = line.subarray(written);
      if (done === undefined) this.#waitingBytes -= written;
      this.#isPartlyWritten = true;
      return true;
    }

    this.#pendingWrites.shift();
    if (done === undefined) this.#waitingBytes -= line.length;
    done?.(error);

    if (error === null) this.#reportLost();
    else {
      if (done === undefined) this.#linesLost += 1;
      this.#isCutOff ||= this.#isPartlyWritten;
    }
    this.#isPartlyWritten = false;
    return true;
  }

  /** Reports the number of lost lines, but only once the buffer is empty. Before that, the number could still grow. */
  #reportLost(): void {
    const lines = this.#linesLost - this.#linesReported;
    if (lines === 0 || this.#pendingWrites.length > 0) return;
    this.#linesReported = this.#linesLost;
    this.#onLost(lines);
  }
}

/** Blocks this thread for RETRY_MS. */
function blockThread(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
}

const STANDARD_ERROR = 2;

/** Returns a file descriptor for standard error. The descriptor is non-blocking if the system allows it. */
export function standardError(): LineTarget {
  const isTerminal = isatty(STANDARD_ERROR);
  const isStream = isTerminal || isPipeOrSocket();
  if (!operatingSystem().hasNonBlockingOutput || !isStream) return { fd: STANDARD_ERROR, blocks: true };
  const own = openAgain(isTerminal);
  if (own !== undefined) return { fd: own, blocks: false };
  // Accessing process.stderr makes Node.js switch a pipe or socket to non-blocking mode. A terminal stays in blocking
  // mode.
  process.stderr.on('error', () => {});
  return { fd: STANDARD_ERROR, blocks: isTerminal };
}

function isPipeOrSocket(): boolean {
  // Node.js stops resolving symbolic links in import() after a plain stat of a pipe or socket, and may then load a
  // module twice. A stat with `bigint` has no such effect.
  const stats = fstatSync(STANDARD_ERROR, { bigint: true });
  return stats.isFIFO() || stats.isSocket();
}

/**
 * Reopens standard error as non-blocking, without affecting other processes on the same terminal or pipe. Returns
 * undefined on failure.
 */
function openAgain(isTerminal: boolean): number | undefined {
  const path = operatingSystem().hasProc ? `/proc/self/fd/${STANDARD_ERROR}` : isTerminal ? '/dev/tty' : undefined;
  if (path === undefined) return undefined;
  try {
    return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return undefined;
  }
}
