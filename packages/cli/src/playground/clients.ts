/**
 * The playground's clients: a writer that counts upwards, and a reader for each member. They use the HTTP API and never
 * retry, so that the page shows each outcome as a client sees it.
 */
import { type ClientRequest, type ClientResponse, RequestFailure, send } from '@quorate/server/calling';
import type { PlaygroundClients, ReadConsistency, WriteOutcome } from '@quorate/ui/protocol/playground';
import { LinearizabilityMonitor } from './linearizability-monitor.js';
import type { MemberProcess } from './member.js';

const WRITE_EVERY_MS = 750;
/** Not a divisor of the write interval, so that reads overlap writes at every stage. */
const READ_EVERY_MS = 230;
const CHECK_EVERY_MS = 1000;
const LATEST_WRITES = 48;
const OUTCOMES = { acknowledged: 'ok', refused: 'rejected', unknown: 'unknown' } as const;

type Write = { readonly value: number; readonly via: string; outcome: WriteOutcome | 'pending' };

export interface ClientsOptions {
  readonly members: () => readonly MemberProcess[];
  /** The election timeout. A client waits four times as long, by which time a member without a leader has given up. */
  readonly electionMs: number;
  readonly onViolation: (evidence: string, consistency: ReadConsistency) => void;
}

export class Clients {
  readonly #options: ClientsOptions;
  readonly #checker: LinearizabilityMonitor;
  readonly #writes = { acknowledged: 0, refused: 0, unknown: 0 };
  readonly #reads = { succeeded: 0, failed: 0 };
  readonly #latestWrites: Write[] = [];
  readonly #pendingWrites = new Set<Write>();
  readonly #membersBeingRead = new Set<MemberProcess>();
  /** Keys that the clients no longer use, waiting to be deleted. */
  readonly #usedKeys: string[] = [];
  #timers: readonly NodeJS.Timeout[] = [];
  #consistency: ReadConsistency = 'linearizable';
  #keyCount = 0;
  readonly #roundRobin = { write: 0, read: 0 };
  #value = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#checker = new LinearizabilityMonitor({
      nowMs: () => performance.now(),
      nextKey: () => `playground/counter-${(this.#keyCount += 1)}`,
      onDone: (key) => this.#usedKeys.push(key),
      onFirstViolation: (evidence) => options.onViolation(evidence, this.#consistency),
    });
  }

  get state(): PlaygroundClients {
    return {
      consistency: this.#consistency,
      writes: this.#writes,
      reads: this.#reads,
      latest: this.#latestWrites,
      verdict: this.#checker.verdict,
    };
  }

  start(): void {
    this.#timers = [
      setInterval(() => void this.#write(), WRITE_EVERY_MS),
      setInterval(() => void this.#read(), READ_EVERY_MS),
      setInterval(() => this.#checker.check(), CHECK_EVERY_MS),
    ];
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  setConsistency(consistency: ReadConsistency): void {
    this.#checker.restart();
    this.#consistency = consistency;
  }

  /** A client cannot tell a paused member from a slow one, so paused members get requests too. */
  #reachable(): readonly MemberProcess[] {
    return this.#options.members().filter(({ process }) => process === 'running' || process === 'paused');
  }

  /**
   * Every second write goes to a member that believes it is the leader, so that a leader without a majority accumulates
   * uncommitted entries. Few writes wait at each member, because the checker's work doubles with each concurrent write.
   */
  #nextWriter(): MemberProcess | undefined {
    const count = (this.#roundRobin.write += 1);
    const waitingAt = ({ name }: MemberProcess): number =>
      [...this.#pendingWrites].filter(({ via }) => via === name).length;
    const leaders = this.#reachable().filter((one) => one.status?.role === 'leader' && waitingAt(one) < 2);
    const idle = this.#reachable().filter((one) => waitingAt(one) === 0);
    const choice = count % 2 === 0 && leaders.length > 0 ? leaders : idle;
    return choice[Math.floor(count / 2) % choice.length];
  }

  async #write(): Promise<void> {
    const member = this.#nextWriter();
    if (member === undefined) return;

    const write: Write = { value: (this.#value += 1), via: member.name, outcome: 'pending' };
    this.#pendingWrites.add(write);
    if (this.#latestWrites.push(write) > LATEST_WRITES) this.#latestWrites.shift();

    const operation = this.#checker.begin(member.name, String(write.value));
    const body = { value: operation.value };
    const outcome = outcomeOf(await this.#send(member, { method: 'PUT', path: pathOf(operation.key), body }));
    this.#checker.end(operation, OUTCOMES[outcome]);

    write.outcome = outcome;
    this.#writes[outcome] += 1;
    this.#pendingWrites.delete(write);

    const used = outcome === 'acknowledged' ? this.#usedKeys.shift() : undefined;
    if (used !== undefined) await this.#send(member, { method: 'DELETE', path: pathOf(used) });
  }

  async #read(): Promise<void> {
    const idle = this.#reachable().filter((one) => !this.#membersBeingRead.has(one));
    const member = idle[(this.#roundRobin.read += 1) % idle.length];
    if (member === undefined) return;
    this.#membersBeingRead.add(member);
    const operation = this.#checker.begin(member.name, null);
    const path = `${pathOf(operation.key)}?consistency=${this.#consistency}`;
    const found = valueFromResponse(await this.#send(member, { method: 'GET', path }), operation.key);
    this.#checker.end(operation, found === undefined ? 'unknown' : 'ok', found);
    this.#reads[found === undefined ? 'failed' : 'succeeded'] += 1;
    this.#membersBeingRead.delete(member);
  }

  async #send(
    { address }: MemberProcess,
    request: Pick<ClientRequest, 'method' | 'path' | 'body'>,
  ): Promise<ClientResponse | RequestFailure> {
    try {
      return await send({ ...request, address, timeoutMs: 4 * this.#options.electionMs });
    } catch (error) {
      if (error instanceof RequestFailure) return error;
      throw error;
    }
  }
}

function pathOf(key: string): string {
  return `/key/${encodeURIComponent(key)}`;
}

/** A write counts as refused only if it has certainly not been applied. */
function outcomeOf(result: ClientResponse | RequestFailure): WriteOutcome {
  if (result instanceof RequestFailure) return result.kind === 'lost' ? 'unknown' : 'refused';
  if (result.status < 300) return 'acknowledged';
  return result.status === 500 || result.status === 504 ? 'unknown' : 'refused';
}

/** Returns the value that a read found: null if the key does not exist, undefined if the read failed. */
function valueFromResponse(result: ClientResponse | RequestFailure, key: string): string | null | undefined {
  if (result instanceof RequestFailure) return undefined;
  if (result.status === 404) return null;
  return result.status === 200 ? (JSON.parse(result.body) as Record<string, string>)[key] : undefined;
}
