/**
 * A simulated client. It sends one operation at a time to any member, using a few keys and unique values, and records
 * each request with its timing and response.
 */
import type { Result } from '@quorate/replica';
import { type Command, encodeCommand, type KeyValue, type Response, rangeOf } from '@quorate/state-machine';
import { describeOperation, type Operation, type OperationKind } from '../../checks/history.js';
import type { PastReads } from '../../checks/past-reads.js';
import type { ValueGenerator } from '../../checks/values.js';
import { Violation } from '../../checks/violation.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';
import type { RetryingCaller } from './caller.js';
import { LocalReader } from './local-reader.js';
import { RequestTimeout } from './time-limit.js';

/** Maximum one-way latency between client and member, in milliseconds. */
const CLIENT_LATENCY_MS_MAX = 2;
const SWITCH_MEMBER_CHANCE = 0.2;
/**
 * Number of revisions that a put chooses from when it also reads its key at a random revision. Example: a client that
 * has seen revision 100 chooses from the 9 revisions 95 to 103.
 */
const READ_REVISION_RANGE = 9;
/** Probability that a client picks a member that considers itself the leader, even if it has been deposed. */
const LEADER_CHANCE = 0.4;
/**
 * Probability that a client only reads. The first client is never read-only.
 *
 * Read-only clients can catch an isolated leader that serves stale reads. A client that also writes would miss the bug,
 * because its next write to that leader would hang.
 */
const READER_CHANCE = 0.4;

export class SimulatedClient {
  readonly #world: World;
  readonly #number: number;
  readonly #random: Stream;
  readonly #history: Operation[];
  #member: SimulatedMember;
  #sequence = 0;
  #stopped = false;
  readonly #pinnedMember: SimulatedMember | undefined;
  readonly #isReader: boolean;
  readonly #pastReads: PastReads;
  readonly #localReader: LocalReader;
  readonly #timeout: RequestTimeout;
  /** Undefined in runs without sessions. */
  readonly #caller: RetryingCaller | undefined;
  /** Stops the retries of the current write. */
  #abandon: (() => void) | undefined;
  /** Highest revision seen in a response. */
  #revision = 0;
  /** If the current put also reads its key, this is the revision at which it reads. 0 for a plain put. */
  #readRevision = 0;
  /** Last known value of each key. Swaps use it as their expected value, so that they often succeed. */
  readonly #lastKnownValues = new Map<string, string | null>();

  /** Callback that ends the current operation with the given outcome. */
  #end: (outcome: Operation['outcome']) => void = () => {};
  /** The member process that received the current request, used to detect restarts. */
  #incarnation: SimulatedMember['incarnation'];

  /** Number of successful operations. */
  completedCalls = 0;
  isIdle = true;

  /** If given, `pinned` pins the client to one member and sets its request timeout. */
  constructor(
    world: World,
    number: number,
    history: Operation[],
    pastReads: PastReads,
    caller: RetryingCaller | undefined,
    pinned?: { readonly member: SimulatedMember; readonly timeoutMs: number },
  ) {
    this.#world = world;
    this.#pastReads = pastReads;
    this.#caller = caller;
    this.#number = number;
    this.#history = history;

    this.#random = world.random.stream(`client ${number}`);
    this.#localReader = new LocalReader(world, pastReads, world.random.stream(`looker ${number}`));
    this.#timeout = new RequestTimeout(world.schedule, pinned?.timeoutMs ?? world.scenario.clientTimeoutMs);
    this.#pinnedMember = pinned?.member;
    this.#isReader = pinned === undefined && number > 1 && this.#random.chance(READER_CHANCE);
    this.#member = this.#chooseMember();
  }

  start(): void {
    const { thinkMs } = this.#world.scenario;
    this.#world.schedule.after(this.#random.between(0, 2 * thinkMs), () => this.#next());
  }

  stop(): void {
    this.#stopped = true;
  }

  /**
   * Fails the pending operation at once if its member has restarted. This mimics a broken connection and avoids waiting
   * for a long timeout.
   */
  failIfMemberRestarted(): void {
    if (!this.isIdle && this.#member.incarnation !== this.#incarnation) this.#end('unknown');
  }

  #chooseMember(): SimulatedMember {
    if (this.#pinnedMember !== undefined) return this.#pinnedMember;
    const { members } = this.#world;
    const leaders = members.filter(({ replica }) => replica?.raft.role === 'leader');
    return this.#random.pick(leaders.length > 0 && this.#random.chance(LEADER_CHANCE) ? leaders : members);
  }

  #next(): void {
    if (this.#stopped) return;
    this.isIdle = false;

    if (this.#random.chance(SWITCH_MEMBER_CHANCE)) this.#member = this.#chooseMember();
    const operation = this.#drawOperation();
    this.#localReader.maybeReadOrCompact(this.#member, operation.key, this.#revision);
    this.#history.push(operation);

    const { schedule } = this.#world;
    let isOver = false;
    const end = (outcome: Operation['outcome']): void => {
      if (isOver) return;
      isOver = true;
      this.#timeout.cancel();
      this.#abandon?.();
      this.#recordOutcome(operation, outcome);
    };
    this.#end = end;
    this.#incarnation = this.#member.incarnation;
    this.#timeout.begin(() => end('unknown'));

    schedule.after(this.#random.between(0, CLIENT_LATENCY_MS_MAX), () => {
      const respond = (outcome: Operation['outcome']): void =>
        schedule.after(this.#random.between(0, CLIENT_LATENCY_MS_MAX), () => end(outcome));
      if (!this.#sendRequest(operation, () => isOver, respond)) respond('rejected');
    });
  }

  #recordOutcome(operation: Operation, outcome: Operation['outcome']): void {
    const { schedule, scenario, log, tamper } = this.#world;
    operation.outcome = outcome;
    operation.endedMs = schedule.nowMs;
    tamper.operation?.(operation, this.#random);
    log.record('client', `c${this.#number}`, operation.revision * 4 + outcome.length, () => {
      return describeOperation(operation);
    });

    if (outcome === 'ok') {
      this.#revision = Math.max(this.#revision, operation.revision);
      const isWritten = operation.kind === 'put' || (operation.kind === 'swap' && operation.swapped);
      const known = isWritten ? operation.value : operation.kind === 'delete' ? null : operation.found;
      if (known !== undefined) this.#lastKnownValues.set(operation.key, known);
    } else {
      this.#member = this.#chooseMember();
    }

    this.isIdle = true;
    if (outcome === 'ok') this.completedCalls += 1;
    schedule.after(this.#random.between(0, 2 * scenario.thinkMs), () => this.#next());
  }

  #drawOperation(): Operation {
    const { gets, puts, deletes, swaps, keys, valueBytesMax } = this.#world.scenario;
    const draw =
      this.#isReader || this.#world.areWritesSuspended ? 0 : this.#random.integer(gets + puts + deletes + swaps);
    let kind: OperationKind = 'swap';
    if (draw < gets) kind = 'get';
    else if (draw < gets + puts) kind = 'put';
    else if (draw < gets + puts + deletes) kind = 'delete';

    const key = `k${this.#random.integer(keys)}`;
    this.#sequence += 1;
    const length = this.#random.integer(valueBytesMax);
    const looksBack = kind === 'put' && this.#random.chance(this.#world.scenario.lookBacks);
    this.#readRevision = looksBack ? Math.max(1, this.#revision + 3 - this.#random.integer(READ_REVISION_RANGE)) : 0;

    const isWrite = kind === 'put' || kind === 'swap';
    return {
      client: this.#number,
      kind,
      key,
      value: isWrite ? this.#world.values.make(this.#number, this.#sequence, length) : null,
      expected: kind === 'swap' ? (this.#lastKnownValues.get(key) ?? null) : null,
      invokedMs: this.#world.schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      found: undefined,
      swapped: false,
      revision: 0,
      via: this.#member.name,
    };
  }

  /** Sends the operation to the member. Returns false if the member is down. */
  #sendRequest(operation: Operation, isOver: () => boolean, respond: (outcome: Operation['outcome']) => void): boolean {
    const { platform } = this.#world;
    if (operation.kind === 'get') {
      return this.#member.read((result, replica) => {
        if (isOver()) return;
        if (result.ok) {
          const { store } = replica.state;
          operation.found = this.#textOf(store.get(operation.key));
          operation.revision = store.revision;
        }
        respond(result.ok ? 'ok' : 'rejected');
      });
    }

    const readRevision = this.#readRevision;
    const command = commandOf(operation, readRevision, this.#world.values);
    const done = (result: Result<Response>): void => {
      if (isOver()) return;
      if (result.ok && readRevision > 0 && !this.#checkHistoricalRead(operation, readRevision, result.value)) {
        respond('rejected');
        return;
      }
      if (result.ok) this.#recordResponse(operation, result.value);
      respond(result.ok ? 'ok' : result.outcome === 'unknown' ? 'unknown' : 'rejected');
    };

    if (this.#caller === undefined) return this.#member.execute(encodeCommand(platform, command), done);
    if (!isOver()) this.#abandon = this.#caller.recordAndSend(this.#member, this.#number, command.operation, done);
    return true;
  }

  /**
   * Checks a transaction that writes a key and reads it at another revision. Returns false if the transaction failed
   * because that revision was unavailable.
   */
  #checkHistoricalRead({ key, via }: Operation, at: number, response: Response): boolean {
    if (response.kind === 'error' && (response.code === 'compacted' || response.code === 'future-revision')) {
      return false;
    }

    const inner = response.kind === 'txn' ? response.responses[1] : undefined;
    if (response.kind !== 'txn' || inner?.kind !== 'range') {
      throw new Violation(
        'answer',
        `unexpected response to a put that reads ${key} at revision ${at}: ${response.kind}, ${inner?.kind}`,
      );
    }

    // The response reports the revision after the transaction's write. Subtract 1, because the store validated the read
    // against the revision before the write.
    const store = { revision: response.revision - 1, compactRevision: 0 };
    this.#pastReads.recordHistoricalRead(`${via}, within a put,`, key, at, store, inner);
    return true;
  }

  /** Copies the parts of the response that the history needs. */
  #recordResponse(operation: Operation, response: Response): void {
    if (response.kind === 'error') {
      throw new Violation('answer', `${operation.kind} ${operation.key}: ${response.code}`);
    }
    operation.revision = response.revision;
    const inner = response.kind === 'txn' ? response.responses[0] : response;
    if (response.kind === 'txn') operation.swapped = response.succeeded;
    if (inner?.kind === 'put') operation.found = this.#textOf(inner.previous);
    else if (inner?.kind === 'delete') operation.found = this.#textOf(inner.previous[0]);
    else if (inner?.kind === 'range') operation.found = this.#textOf(inner.keyValues[0]);
    else throw new Violation('answer', `unexpected response to ${operation.kind}: ${inner?.kind}`);
  }

  #textOf(keyValue: KeyValue | undefined): string | null {
    return keyValue === undefined ? null : this.#world.values.textOf(keyValue.value);
  }
}

function commandOf({ kind, key, value, expected }: Operation, readRevision: number, values: ValueGenerator): Command {
  const put = {
    kind: 'put',
    key,
    value: values.bytesOf(value ?? ''),
    lease: 0n,
    returnPrevious: true,
    ignoreValue: false,
    ignoreLease: false,
  } as const;

  if (kind === 'put' && readRevision > 0) {
    const success = [put, rangeOf(key, undefined, { revision: readRevision })];
    return { operation: { kind: 'txn', compares: [], success, failure: [] }, limits: undefined };
  }
  if (kind === 'put') return { operation: put, limits: undefined };
  if (kind === 'delete') {
    return { operation: { kind: 'delete', key, rangeEnd: undefined, returnPrevious: true }, limits: undefined };
  }

  const range = rangeOf(key, undefined);
  const compare =
    expected === null
      ? ({ key, rangeEnd: undefined, result: 'equal', target: 'version', operand: 0 } as const)
      : ({
          key,
          rangeEnd: undefined,
          result: 'equal',
          target: 'value',
          operand: values.bytesOf(expected),
        } as const);
  return { operation: { kind: 'txn', compares: [compare], success: [put], failure: [range] }, limits: undefined };
}
