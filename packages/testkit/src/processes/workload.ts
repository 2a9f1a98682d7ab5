/**
 * Clients that write and read through HTTP while members fail, and record the results.
 *
 * They create, overwrite, delete and read the same keys, with values that are never used twice. A checker then decides
 * whether the history is linearizable. Each client switches to another member periodically and after every failure.
 */
import { writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { sleep } from '@quorate/io/node';
import { waitUntil } from '../common/waiting.js';
import {
  hasWritten,
  historyLines,
  type RecordedKind,
  type RecordedOperation,
  type RecordedOutcome,
} from './history.js';
import { type HttpCall, type HttpResult, httpCall } from './http-call.js';

export interface WorkloadOptions {
  /**
   * Returns the host:port of each member that clients may contact, including members that are down. Called before each
   * operation.
   */
  readonly addresses: () => readonly string[];
  /** Sends a request, for example with TLS and a user; default: httpCall(). */
  readonly call?: (call: HttpCall) => Promise<HttpResult>;
  /** Prefix of all keys; different for each workload on the same cluster. */
  readonly prefix: string;
  /** Number of clients; default 4. */
  readonly clients?: number;
  /** Number of keys, which all clients use; default 40. */
  readonly keys?: number;
  /** Milliseconds between two operations of a client; default 4. Leaves CPU time to the members. */
  readonly thinkMs?: number;
  /** Milliseconds after which a client gives up a request and asks another member; default 2000. */
  readonly requestTimeoutMs?: number;
  /** Bytes of a value; default 24. */
  readonly valueBytes?: number;
}

const DEFAULTS = { clients: 4, keys: 40, thinkMs: 4, requestTimeoutMs: 2000, valueBytes: 24 } as const;

/** Maximum length of a history. Exceeding it indicates a bug in the test. */
const OPERATIONS_MAX = 2_000_000;
/** Milliseconds that a client waits before its next request if the last one was not acknowledged. */
const REFUSED_PAUSE_MS = 10;
const SWITCH_MEMBER_CHANCE = 0.05;
const READ_CHANCE = 0.4;
const DELETE_CHANCE = 0.1;
const CREATE_CHANCE = 0.3;
const READS_AT_ONCE = 8;
const VIOLATIONS_SHOWN_MAX = 10;
/** Client number under which the final verification reads are recorded. */
const VERIFIER = -1;

/** Checks a history (one operation per line) for linearizability, and describes each violation in a sentence. */
export type LinearizabilityCheck = (history: string) => readonly string[];

export class Workload {
  readonly #options: Required<WorkloadOptions>;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #operations: RecordedOperation[] = [];
  readonly #keys: readonly string[];
  #clients: Promise<void>[] = [];
  #isStopping = false;
  #sequence = 0;
  #acknowledgedWrites = 0;
  /** The first error that stopped a client. A client throws when it gets an undocumented HTTP response. */
  #clientError: unknown;

  constructor(options: WorkloadOptions) {
    this.#options = {
      call: httpCall,
      ...DEFAULTS,
      ...options,
    };
    this.#keys = Array.from({ length: this.#options.keys }, (_, i) => `${options.prefix}-${i + 1}`);
  }

  /** Operations so far, in order of completion. */
  get operations(): readonly RecordedOperation[] {
    return this.#operations;
  }

  get acknowledgedWrites(): number {
    return this.#acknowledgedWrites;
  }

  start(): this {
    this.#clients = Array.from({ length: this.#options.clients }, (_, client) =>
      this.#run(client).catch((error: unknown) => {
        this.#clientError ??= error;
      }),
    );
    return this;
  }

  /** Resolves when all clients have finished their last operation. Safe to call twice. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#clients);
    this.#agent.destroy();
    this.#throwClientError();
  }

  /** Resolves once `count` new writes have been acknowledged. Ignores writes that started before this call. */
  async waitWrites(count: number, evidence?: () => Promise<string>, timeoutMs?: number): Promise<void> {
    const fromMs = performance.now();
    const isDone = (): boolean => this.#clientError !== undefined || this.#writesSince(fromMs) >= count;
    await waitUntil(isDone, `${count} more writes are acknowledged`, {
      ...(timeoutMs === undefined ? {} : { timeoutMs }),
      evidence: async () => `${this.#describeLatest()}\n${(await evidence?.()) ?? ''}`,
    });
    this.#throwClientError();
  }

  /**
   * Earliest completion time among the acknowledged writes that started after `momentMs`; undefined if there are none.
   */
  firstWriteAfter(momentMs: number): number | undefined {
    let firstMs: number | undefined;
    for (const operation of this.#operations) {
      if (!hasWritten(operation) || operation.invokedAtMs < momentMs) continue;
      firstMs = Math.min(firstMs ?? Number.POSITIVE_INFINITY, operation.returnedAtMs);
    }
    return firstMs;
  }

  /**
   * Stops the clients, reads all keys through each member, and throws if the history is not linearizable. The error
   * names a file with the history.
   */
  async verify(addresses: readonly string[], check: LinearizabilityCheck): Promise<void> {
    await this.stop();

    const agent = new Agent({ keepAlive: true });
    try {
      await Promise.all(addresses.map((address) => this.#readAll(address, agent)));
    } finally {
      agent.destroy();
    }

    const history = historyLines(this.#operations);
    const violations = check(history);
    if (violations.length === 0) return;

    const file = path.join(tmpdir(), `quorate-history-${process.pid}-${Date.now()}.jsonl`);
    writeFileSync(file, history);
    const shown = violations.slice(0, VIOLATIONS_SHOWN_MAX).join('\n  ');
    throw new Error(`${violations.length} violations of linearizability; history: ${file}\n  ${shown}`);
  }

  /** Number of operations by kind and outcome. */
  summary(): string {
    const counts = new Map<string, number>();
    for (const { kind, outcome } of this.#operations) {
      const name = `${outcome} ${kind === 'read' ? 'reads' : 'writes'}`;
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    return [...counts].map(([name, count]) => `${count} ${name}`).join(', ');
  }

  async #run(client: number): Promise<void> {
    let addressIndex = client;
    while (!this.#isStopping) {
      if (this.#operations.length >= OPERATIONS_MAX) throw new Error(`a workload of ${OPERATIONS_MAX} operations`);

      const addresses = this.#options.addresses();
      if (Math.random() < SWITCH_MEMBER_CHANCE) {
        addressIndex += 1 + Math.floor(Math.random() * Math.max(1, addresses.length - 1));
      }
      const address = addresses[addressIndex % addresses.length];
      if (address === undefined) {
        await sleep(REFUSED_PAUSE_MS);
        continue;
      }

      const operation = await this.#operate(client, address);
      if (operation.outcome !== 'acknowledged') {
        addressIndex += 1;
        await sleep(REFUSED_PAUSE_MS);
      } else if (this.#options.thinkMs > 0) await sleep(this.#options.thinkMs);
    }
  }

  async #operate(client: number, address: string): Promise<RecordedOperation> {
    const key = this.#keys[Math.floor(Math.random() * this.#keys.length)] ?? '';
    const kind = drawKind();
    const value = kind === 'create' || kind === 'put' ? this.#nextValue(client) : null;
    const operation = await this.#sendRequest(client, kind, key, value, address, this.#agent);
    if (hasWritten(operation)) this.#acknowledgedWrites += 1;
    return operation;
  }

  #nextValue(client: number): string {
    this.#sequence += 1;
    return `${client}.${this.#sequence}.`.padEnd(this.#options.valueBytes, 'x');
  }

  async #sendRequest(
    client: number,
    kind: RecordedKind,
    key: string,
    value: string | null,
    address: string,
    agent: Agent,
  ): Promise<RecordedOperation> {
    const { requestTimeoutMs: timeoutMs } = this.#options;
    const invokedAtMs = performance.now();
    const result = await this.#options.call({
      ...requestOf(kind, key, value),
      address,
      agent,
      timeoutMs,
    });
    const returnedAtMs = performance.now();

    const outcome = outcomeOf(kind, result);
    const operation: RecordedOperation = {
      client,
      kind,
      key,
      value: kind === 'read' && outcome === 'acknowledged' ? valueOf(key, result) : value,
      via: address,
      invokedAtMs,
      returnedAtMs,
      outcome,
      status: result.kind === 'answer' ? result.status : 0,
      reason: result.kind === 'answer' ? '' : result.reason,
    };
    this.#operations.push(operation);
    return operation;
  }

  async #readAll(address: string, agent: Agent): Promise<void> {
    const left = this.#keys.values();
    const read = async (): Promise<void> => {
      for (const key of left) {
        await waitUntil(
          async () => (await this.#sendRequest(VERIFIER, 'read', key, null, address, agent)).outcome === 'acknowledged',
          `${address} answers a linearizable read of ${key}`,
          { evidence: () => this.#describeLatest() },
        );
      }
    };
    await Promise.all(Array.from({ length: READS_AT_ONCE }, read));
  }

  #throwClientError(): void {
    if (this.#clientError !== undefined) {
      throw new Error('a client got a response that it does not know', { cause: this.#clientError });
    }
  }

  #writesSince(fromMs: number): number {
    let count = 0;
    for (let i = this.#operations.length - 1; i >= 0; i--) {
      const operation = this.#operations[i];
      if (operation === undefined || operation.returnedAtMs < fromMs) break;
      if (hasWritten(operation) && operation.invokedAtMs >= fromMs) count += 1;
    }
    return count;
  }

  #describeLatest(): string {
    return historyLines(this.#operations.slice(-VIOLATIONS_SHOWN_MAX)).trimEnd();
  }
}

function drawKind(): RecordedKind {
  if (Math.random() < READ_CHANCE) return 'read';
  if (Math.random() < DELETE_CHANCE) return 'delete';
  return Math.random() < CREATE_CHANCE ? 'create' : 'put';
}

function requestOf(kind: RecordedKind, key: string, value: string | null): Pick<HttpCall, 'body' | 'method' | 'path'> {
  if (kind === 'create') return { method: 'POST', path: '/key', body: { key, value } };
  if (kind === 'put') return { method: 'PUT', path: `/key/${key}`, body: { value } };
  return { method: kind === 'delete' ? 'DELETE' : 'GET', path: `/key/${key}` };
}

/** Throws for responses that the HTTP interface does not document. */
function outcomeOf(kind: RecordedKind, result: HttpResult): RecordedOutcome {
  if (result.kind !== 'answer') return result.kind === 'refused' ? 'refused' : 'unknown';
  const { status, body } = result;
  if (status === 200 || (status === 201 && kind !== 'read')) return 'acknowledged';
  if (status === 404 && (kind === 'read' || kind === 'delete')) return 'acknowledged';
  if (status === 409 && kind === 'create') return 'acknowledged';
  if (status === 503) return 'refused';
  if (status === 504) return body.startsWith('outcome unknown') ? 'unknown' : 'refused';
  throw new Error(`a ${kind} was answered with ${status}: ${body}`);
}

/**
 * Returns the key's value from the response to a read, or null if there is none. The response body has the form
 * `{ "<key>": "<value>" }`.
 */
function valueOf(key: string, result: HttpResult): string | null {
  if (result.kind !== 'answer' || result.status === 404) return null;
  const value = (JSON.parse(result.body) as Record<string, unknown>)[key];
  if (typeof value !== 'string') throw new Error(`a read of ${key} was answered with ${result.body}`);
  return value;
}
