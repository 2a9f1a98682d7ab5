/**
 * The audit log: one JSON line for each change or denied request, with its time, user, address and outcome.
 *
 *     {"time":"…","user":"anna","address":"10.0.0.7:51234","call":"Put","about":{"key":"jobs/7"},"outcome":"ok"}
 *
 * audit-about.ts decides what `about` may contain.
 */
import { appendFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { waitAtMost } from '@quorate/io/node';
import { RefusalBudget } from './refusal-budget.js';

export interface AuditEntry {
  /** Undefined for an anonymous caller. */
  readonly user: string | undefined;
  /**
   * The user name from a Basic header whose password was wrong or never checked. Set only if a user of that name
   * exists.
   */
  readonly claimedUser?: string | undefined;
  /** host:port of the client. */
  readonly address: string;
  readonly call: string;
  /** The keys, leases, users or members that the call concerned. A Txn that ran has only the branches that ran. */
  readonly about?: object | undefined;
  /**
   * `ok`, `begun` for a backup, `waiting` for a Lock or Campaign in its queue, or the reason why the request was denied
   * or failed.
   */
  readonly outcome: string;
  /** The store's revision after a Put, DeleteRange or Txn. */
  readonly revision?: number | undefined;
  /** The branch of a Txn that ran: true for `success`, false for `failure`. */
  readonly succeeded?: boolean;
  /**
   * The branch that each nested transaction took (true for `success`), in the order in which the transactions began.
   */
  readonly nestedSucceeded?: readonly boolean[];
}

/** Gives reserved capacity back. A second call does nothing. */
export type Release = () => void;

export interface Audit {
  /** True while nothing is recorded, so that requests can take their fast paths. */
  readonly isOff?: boolean;
  /**
   * Never throws. `isRefusal` marks a call that changed nothing, whose line is subject to the budget in
   * refusal-budget.ts.
   */
  record(entry: AuditEntry, isRefusal?: boolean): void;
  /**
   * Reserves capacity for the line of a write that has not run yet. Returns a promise if the write must wait. Undefined
   * means that there is no capacity. The write must not run then, because long lines could otherwise push its own and
   * other lines out of the log.
   */
  reserve?(about: object, requestBytes: number): Release | Promise<Release | undefined> | undefined;
}

/** Only the server's own user may read the file. */
const FILE_MODE = 0o600;

/** Maximum bytes buffered for a slow disk. Further lines are dropped and counted. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Writes with a long line wait while about this many bytes are buffered or reserved. One more such line fits below
 * BUFFERED_BYTES_MAX.
 */
const RESERVED_MAX = 4 * 1024 * 1024;
/** A write with a description of up to this length never waits. */
const SHORT_LINE_MAX = 1024;
/** A disk that takes longer for one batch has stalled. The log then loses lines instead of holding up writes. */
const STALLED_MS = 10_000;
/** Further writes with a long line are refused while requests of this many bytes wait for capacity. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;
/** A write is refused if it has found no capacity in this time. */
const QUEUED_MS_MAX = 30_000;
const CAPACITY_RETRY_MS = 5;
const CLOSE_TIMEOUT_MS = 2_000;

function lineOf(fields: object): string {
  return `${JSON.stringify({ time: new Date().toISOString(), ...fields })}\n`;
}

/**
 * Unlike appendFile(), which takes an event loop iteration for each 512 KiB, this function keeps up when the member is
 * busy.
 */
async function append(path: string, bytes: Buffer): Promise<void> {
  const file = await open(path, 'a', FILE_MODE);
  try {
    for (let at = 0; at < bytes.length; ) at += (await file.write(bytes, at)).bytesWritten;
  } finally {
    await file.close();
  }
}

/** Writes a batch of lines. */
type Append = (bytes: Buffer) => Promise<void>;

/**
 * Reopens the file for each batch of lines. This allows log rotation at any time, and lets logging resume once a full
 * disk has space again.
 */
export class AuditLog implements Audit {
  /** Number of lines lost since startup because they could not be written. */
  linesLost = 0;
  readonly #target: string | Append;
  readonly #onError: (error: Error) => void;
  /** Lines not yet written. Buffers keep them off the heap, which the store may have filled. */
  #bufferedLines: Buffer[] = [];
  #bufferedBytes = 0;
  #reservedLength = 0;
  /** Settles when the last write that waits for capacity has been served. */
  #queue: Promise<unknown> = Promise.resolve();
  #queuedBytes = 0;
  #batchBeganMs = 0;
  readonly #refusals = new RefusalBudget((omitted) => this.#add(lineOf(omitted)));
  /** The running write loop, or undefined when idle. */
  #writing: Promise<void> | undefined;
  /** Number of dropped lines not yet reported in the audit file. */
  #unreportedLostLines = 0;
  #isFailing = false;

  /**
   * `target` is a file path, or writes to standard error. Throws if the file cannot be opened.
   *
   * `onError` is called when a write fails. A run of consecutive failures causes only one call.
   */
  constructor(target: string | Append, onError: (error: Error) => void) {
    this.#target = target;
    this.#onError = onError;
    if (typeof target === 'string') appendFileSync(target, '', { mode: FILE_MODE });
  }

  record(entry: AuditEntry, isRefusal = false): void {
    try {
      const line = lineOf(entry);
      if (!isRefusal || this.#refusals.spend(entry.user, entry.address, line.length)) this.#add(line);
    } catch {
      this.#countLostLines(1);
    }
  }

  reserve(about: object, requestBytes: number): Release | Promise<Release | undefined> | undefined {
    const { length } = JSON.stringify(about);
    if (length <= SHORT_LINE_MAX) return () => {};
    if (this.#queuedBytes === 0 && this.#hasCapacity) return this.#reserveNow(length);
    if (this.#queuedBytes > QUEUED_BYTES_MAX) return undefined;
    this.#queuedBytes += requestBytes;
    const endMs = performance.now() + QUEUED_MS_MAX;
    const reservation = this.#queue.then(async () => {
      while (!this.#hasCapacity && performance.now() < endMs) await delay(CAPACITY_RETRY_MS);
      this.#queuedBytes -= requestBytes;
      return this.#hasCapacity ? this.#reserveNow(length) : undefined;
    });
    this.#queue = reservation;
    return reservation;
  }

  get #hasCapacity(): boolean {
    const isStalled = this.#writing !== undefined && performance.now() - this.#batchBeganMs > STALLED_MS;
    // Writes in progress keep their descriptions on the heap, so they are bounded even while the disk is stalled.
    return (isStalled ? 0 : this.#bufferedBytes) + this.#reservedLength <= RESERVED_MAX;
  }

  #reserveNow(length: number): Release {
    let held = length;
    this.#reservedLength += length;
    return () => {
      this.#reservedLength -= held;
      held = 0;
    };
  }

  #add(line: string): void {
    if (this.#bufferedBytes > BUFFERED_BYTES_MAX) {
      this.#countLostLines(1);
      return;
    }
    const bytes = Buffer.from(line);
    this.#bufferedLines.push(bytes);
    this.#bufferedBytes += bytes.length;
    this.#writing ??= this.#write();
  }

  /** Resolves once every buffered line has been written or dropped. */
  async close(): Promise<void> {
    this.#refusals.endPeriod();
    if (typeof this.#target === 'string') return await this.#writing;
    // The reader of standard error may never read again.
    if (this.#writing !== undefined) await waitAtMost(CLOSE_TIMEOUT_MS, this.#writing);
  }

  async #write(): Promise<void> {
    while (this.#bufferedLines.length > 0) {
      const lines = this.#bufferedLines.length;
      const reported = this.#unreportedLostLines;
      this.#batchBeganMs = performance.now();

      try {
        const target = this.#target;
        await (typeof target === 'string' ? append(target, this.#takeBatch()) : target(this.#takeBatch()));
        this.#unreportedLostLines -= reported;
        this.#isFailing = false;
      } catch (error) {
        this.#countLostLines(lines);
        if (!this.#isFailing) this.#onError(error as Error);
        this.#isFailing = true;
      }
    }

    this.#writing = undefined;
  }

  /**
   * Empties the buffer and returns its lines. If lines were dropped, they begin with a record that says how many.
   *
   * A newline precedes that record, to end any partial line that a failed write left in the file.
   */
  #takeBatch(): Buffer {
    const time = new Date().toISOString();
    const gap =
      this.#unreportedLostLines === 0 ? '' : `\n${JSON.stringify({ time, lostLines: this.#unreportedLostLines })}\n`;
    const bytes = Buffer.concat([Buffer.from(gap), ...this.#bufferedLines]);
    this.#bufferedLines = [];
    this.#bufferedBytes = 0;
    return bytes;
  }

  #countLostLines(lines: number): void {
    this.linesLost += lines;
    this.#unreportedLostLines += lines;
  }
}
