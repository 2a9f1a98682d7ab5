/**
 * The audit log: one JSON line for each change or denied request, with its time, user, address and outcome.
 *
 *     {"time":"…","user":"anna","address":"10.0.0.7:51234","call":"Put","about":{"key":"jobs/7"},"outcome":"ok"}
 *
 * Only the fields in ABOUT are taken from a request, so a value, a password or a token never gets here.
 */
import { isUtf8 } from 'node:buffer';
import { appendFileSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { basicOf, type Callers, textOf } from './callers.js';

export interface AuditEntry {
  /** Undefined for an anonymous caller. */
  readonly user: string | undefined;
  /** The user name from a Basic header whose password was wrong or never checked. Set only if a user of that name exists. */
  readonly claimedUser?: string | undefined;
  /** host:port of the client. */
  readonly address: string;
  readonly call: string;
  readonly about?: object | undefined;
  /** `ok`, or the reason why the request was denied or failed. */
  readonly outcome: string;
  /** The store's revision after a Put, DeleteRange or Txn. */
  readonly revision?: number | undefined;
  /** The branch of a Txn that ran: true for `success`, false for `failure`. */
  readonly succeeded?: boolean;
  /** The branch that each nested transaction took (true for `success`), in the order in which the transactions began. */
  readonly nestedSucceeded?: readonly boolean[];
}

export interface Audit {
  record(entry: AuditEntry): void;
}

/** Only the server's own user may read the file. */
const FILE_MODE = 0o600;

/** Request fields that are safe to log. */
const ABOUT: ReadonlySet<string> = new Set([
  'key',
  'rangeEnd',
  'ID',
  'lease',
  'change',
  'TTL',
  'name',
  'user',
  'role',
  'perm',
  'permType',
  'action',
  'alarm',
  'memberID',
  'targetID',
  'revision',
  'peerURLs',
  'version',
  'success',
  'failure',
  'requestPut',
  'requestDeleteRange',
  'requestTxn',
  'createRequest',
]);
/** Logged strings are truncated to TEXT_MAX characters, and lists to ITEMS_MAX items. */
export const TEXT_MAX = 1024;
const ITEMS_MAX = 100;
/** Maximum characters buffered for a slow disk. Further lines are dropped and counted. */
const WAITING_MAX = 16 * 1024 * 1024;

/** Returns the audit fields that identify the caller. An unverified name is logged as `claimedUser`, because anyone can send it. */
export function whoOf(
  callers: Callers | undefined,
  caller: ReturnType<Callers['identify']>,
  authorization = '',
): Pick<AuditEntry, 'user' | 'claimedUser'> {
  if (caller === 'unchecked') {
    const name = basicOf(authorization)?.name ?? '';
    // Do not log an unknown user name: it may be a password or token sent in the wrong field.
    return { user: undefined, claimedUser: callers?.hasUser(name) ? name.slice(0, TEXT_MAX) : undefined };
  }
  return { user: typeof caller === 'object' ? textOf(caller.user) : undefined };
}

/** Returns the request's fields that are safe to log, or undefined if there are none. */
export function aboutOf(request: unknown): object | undefined {
  return partOf(request) as object | undefined;
}

function partOf(request: unknown): unknown {
  if (typeof request === 'string') return request === '' ? undefined : request.slice(0, TEXT_MAX);
  if (typeof request === 'number') return request === 0 ? undefined : request;
  if (typeof request === 'bigint') return request === 0n ? undefined : request.toString();
  if (request instanceof Uint8Array) return request.length === 0 ? undefined : textOfBytes(request);
  if (Array.isArray(request)) return listOf(request);
  if (typeof request !== 'object' || request === null) return undefined;
  const { ignoreLease } = request as { readonly ignoreLease?: unknown };
  const fields = Object.entries(request)
    .filter(([name]) => ABOUT.has(name))
    // Omit put fields that have no effect: `lease` if ignore_lease is set, and `change` if it has its default value, SET.
    .filter(([name, value]) => !(name === 'lease' && ignoreLease === true) && !(name === 'change' && value === 'SET'))
    .map(([name, value]): readonly [string, unknown] => [name, partOf(value)])
    .filter(([, value]) => value !== undefined);
  return fields.length === 0 ? undefined : Object.fromEntries(fields);
}

/** Logs non-UTF-8 keys as base64, because decoding them as text would make different keys look identical. */
function textOfBytes(bytes: Uint8Array): string | { readonly base64: string } {
  const shown = Buffer.from(bytes.subarray(0, TEXT_MAX));
  return isUtf8(bytes) ? shown.toString() : { base64: shown.toString('base64') };
}

function listOf(list: readonly unknown[]): readonly unknown[] | undefined {
  const items = list.map(partOf).filter((item) => item !== undefined);
  if (items.length > ITEMS_MAX) return [...items.slice(0, ITEMS_MAX), `and ${items.length - ITEMS_MAX} more`];
  return items.length === 0 ? undefined : items;
}

/**
 * Reopens the file for each batch of lines. This allows log rotation at any time, and lets logging resume once a full disk has space
 * again.
 */
export class AuditLog implements Audit {
  /** Number of lines lost since startup because they could not be written. */
  linesLost = 0;
  readonly #target: string;
  readonly #failed: (error: Error) => void;
  #waiting: string[] = [];
  #waitingLength = 0;
  /** The running write loop, or undefined when idle. */
  #writing: Promise<void> | undefined;
  /** Number of dropped lines not yet reported in the audit file. */
  #gap = 0;
  #isFailing = false;

  /**
   * `target` is a file path or `stderr`. Throws if the file cannot be opened.
   *
   * `failed` is called when a write fails. A run of consecutive failures causes only one call.
   */
  constructor(target: string, failed: (error: Error) => void) {
    this.#target = target;
    this.#failed = failed;
    if (target !== 'stderr') appendFileSync(target, '', { mode: FILE_MODE });
  }

  record(entry: AuditEntry): void {
    const line = `${JSON.stringify({ time: new Date().toISOString(), ...entry })}\n`;
    if (this.#target === 'stderr') {
      process.stderr.write(line);
      return;
    }
    if (this.#waitingLength > WAITING_MAX) {
      this.#lose(1);
      return;
    }
    this.#waiting.push(line);
    this.#waitingLength += line.length;
    this.#writing ??= this.#write();
  }

  /** Resolves once every buffered line has been written or dropped. */
  async close(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#waiting.length;
      const reported = this.#gap;
      try {
        await appendFile(this.#target, this.#take(), { mode: FILE_MODE });
        this.#gap -= reported;
        this.#isFailing = false;
      } catch (error) {
        this.#lose(lines);
        if (!this.#isFailing) this.#failed(error as Error);
        this.#isFailing = true;
      }
    }
    this.#writing = undefined;
  }

  /**
   * Empties the buffer and returns its text. If lines were dropped, the text begins with a record that says how many.
   *
   * A newline precedes that record, to end any partial line that a failed write left in the file.
   */
  #take(): string {
    const time = new Date().toISOString();
    const gap = this.#gap === 0 ? '' : `\n${JSON.stringify({ time, lostLines: this.#gap })}\n`;
    const text = this.#waiting.length === 0 ? '' : gap + this.#waiting.join('');
    this.#waiting = [];
    this.#waitingLength = 0;
    return text;
  }

  #lose(lines: number): void {
    this.linesLost += lines;
    this.#gap += lines;
  }
}
