/**
 * A client that exercises the full store API, one request at a time. It writes leased keys, deletes ranges, runs
 * transactions, manages leases, requests compactions and reads ranges linearizably. The reference model
 * (checks/oracle.ts) verifies the responses.
 */

import type { Result } from '@quorate/replica';
import { encodeCommand, type Response } from '@quorate/state-machine';
import { comparable } from '@quorate/state-machine/reference/model-format';
import type { Oracle } from '../../checks/oracle.js';
import { describe, type RecordedRequest } from '../../checks/requests.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import { STORE_REQUEST_KINDS, type StoreAsk } from '../../world/scenario.js';
import type { World } from '../../world/world.js';
import type { RetryingCaller } from './caller.js';
import { LeaseHolder } from './lease-holder.js';
import { RequestGenerator } from './request-generator.js';
import { RequestTimeout } from './time-limit.js';

/** Maximum one-way latency between client and member, in milliseconds. */
const CLIENT_LATENCY_MS_MAX = 2;
const SWITCH_MEMBER_CHANCE = 0.2;
const LEADER_CHANCE = 0.5;
/** A requested compaction is at most this many revisions behind the current revision. */
const COMPACTION_LAG_MAX = 20;

export class StoreClient {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #number: number;
  readonly #random: Stream;
  readonly #generator: RequestGenerator;
  readonly #leases: LeaseHolder;
  readonly #timeout: RequestTimeout;
  /** Undefined in runs without sessions. */
  readonly #caller: RetryingCaller | undefined;
  #member: SimulatedMember;
  #stopped = false;
  #sequence = 0;
  /** Highest revision seen in a response. */
  #revision = 1;
  isIdle = true;
  /**
   * Number of read requests by outcome. Other kinds of request are not counted here, because the reference model
   * (checks/oracle.ts) records them.
   */
  readonly reads = { ok: 0, rejected: 0, unknown: 0 };

  constructor(world: World, oracle: Oracle, number: number, caller: RetryingCaller | undefined) {
    this.#caller = caller;
    this.#world = world;
    this.#oracle = oracle;
    this.#number = number;
    this.#random = world.random.stream(`store client ${number}`);
    const { storeKeys, leaseSecondsMax, clientTimeoutMs } = world.scenario;
    this.#timeout = new RequestTimeout(world.schedule, clientTimeoutMs);

    const leases = new LeaseHolder(this.#random, number, leaseSecondsMax);
    this.#leases = leases;
    const revision = (): number => this.#revision;
    this.#generator = new RequestGenerator(this.#random, {
      keys: storeKeys,
      get revision() {
        return revision();
      },
      get leases() {
        return leases.usableIds;
      },
      uniqueValue: () => this.#uniqueValue(),
    });

    this.#member = this.#chooseMember();
  }

  start(): void {
    this.#scheduleNext();
  }

  stop(): void {
    this.#stopped = true;
  }

  #uniqueValue(): string {
    this.#sequence += 1;
    return `${this.#random.integer(9)}.${this.#number}.${this.#sequence}`;
  }

  #scheduleNext(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, 2 * scenario.storeThinkMs), () => this.#next());
  }

  #chooseMember(): SimulatedMember {
    const { members } = this.#world;
    const leaders = members.filter(({ replica }) => replica?.raft.role === 'leader');
    return this.#random.pick(leaders.length > 0 && this.#random.chance(LEADER_CHANCE) ? leaders : members);
  }

  #next(): void {
    if (this.#stopped) return;
    this.isIdle = false;
    if (this.#random.chance(SWITCH_MEMBER_CHANCE)) this.#member = this.#chooseMember();
    const kind = this.#world.areWritesSuspended ? 'range' : this.#drawKind();
    if (kind === 'range') this.#read();
    else this.#execute(this.#operation(kind));
  }

  #drawKind(): StoreAsk {
    const { storeMix } = this.#world.scenario;
    let draw = this.#random.between(
      0,
      STORE_REQUEST_KINDS.reduce((sum, kind) => sum + storeMix[kind], 0),
    );
    return STORE_REQUEST_KINDS.find((kind) => (draw -= storeMix[kind]) < 0) ?? 'put';
  }

  #operation(kind: Exclude<StoreAsk, 'range'>): RecordedRequest['operation'] {
    const { nowMs } = this.#world.schedule;
    switch (kind) {
      case 'put':
        return this.#generator.put() as RecordedRequest['operation'];
      case 'delete':
        return this.#generator.delete() as RecordedRequest['operation'];
      case 'txn':
        return this.#generator.txn();
      case 'lease':
        return this.#leases.next(nowMs);
      case 'compact':
      default:
        return {
          kind: 'compact',
          revision: Math.max(1, this.#revision + 2 - this.#random.integer(COMPACTION_LAG_MAX)),
        };
    }
  }

  // ---- commands --------------------------------------------------------------------------------------------------

  #execute(operation: RecordedRequest['operation']): void {
    const { schedule, platform } = this.#world;
    const member = this.#member;
    const request: RecordedRequest = {
      client: this.#number,
      via: member.name,
      operation,
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      response: undefined,
      index: undefined,
      expected: undefined,
    };
    const command = this.#oracle.requests.add(request);

    let abandon: (() => void) | undefined;
    const end = this.#withTimeout((outcome) => {
      abandon?.();
      this.#recordOutcome(request, outcome);
    });

    schedule.after(this.#random.between(0, CLIENT_LATENCY_MS_MAX), () => {
      this.#noteArrival(request, member);
      const done = (result: Result<Response>): void => {
        // Copy the response, because its values are views into memory that may change.
        if (result.ok && request.outcome === 'pending') request.response = comparable(result.value);
        this.#respondLater(end, outcomeOf(result));
      };
      if (this.#caller !== undefined) abandon = this.#caller.send(member, request, command, done);
      else if (!member.execute(encodeCommand(platform, command), done)) this.#respondLater(end, 'rejected');
    });
  }

  /**
   * Records the arrival of a request at a paused member, such as a paused leader. The member processes the request only
   * after the pause.
   */
  #noteArrival(request: RecordedRequest, member: SimulatedMember): void {
    const { incarnation, replica, isPaused, pausedMs } = member;
    if (incarnation === undefined || replica === undefined || !isPaused) return;
    const { schedule } = this.#world;
    const { role, term } = replica.raft;
    const arrival = { term: role === 'leader' ? term : 0, arrivedMs: schedule.nowMs, pausedMs };
    request.arrival = { ...arrival, resumedMs: undefined };
    member.runInProcess(incarnation, () => {
      request.arrival = { ...arrival, resumedMs: schedule.nowMs };
    });
  }

  #recordOutcome(request: RecordedRequest, outcome: 'ok' | 'rejected' | 'unknown'): void {
    const { schedule, log } = this.#world;
    request.outcome = outcome;
    request.endedMs = schedule.nowMs;
    log.record('client', `s${this.#number}`, outcome.length, () => describe(request));
    const { operation, response } = request;
    if (outcome === 'rejected') this.#oracle.requests.recordRefusal(request);
    const isOfLease =
      operation.kind === 'lease-grant' || operation.kind === 'lease-renew' || operation.kind === 'lease-revoke';
    if (isOfLease && outcome === 'unknown') this.#leases.abandon(operation.lease);
    if (outcome !== 'ok') return;
    const { revision, code } = response as { readonly revision?: number; readonly code?: string };
    this.#revision = Math.max(this.#revision, revision ?? 0);
    if (isOfLease) this.#leases.onResponse(operation, code, schedule.nowMs);
  }

  // ---- reads -----------------------------------------------------------------------------------------------------

  #read(): void {
    const { schedule } = this.#world;
    const operation = this.#generator.read();
    const member = this.#member;
    const invokedMs = schedule.nowMs;

    let found: { readonly index: number; readonly revision: number; readonly compactRevision: number } | undefined;
    let response: unknown;
    const end = this.#withTimeout((outcome) => {
      this.reads[outcome] += 1;
      if (outcome !== 'ok' || found === undefined) return;
      const who = { client: this.#number, via: member.name, operation, invokedMs, endedMs: schedule.nowMs };
      this.#revision = Math.max(this.#revision, found.revision);
      this.#oracle.checkRead({ ...who, ...found, response });
    });

    schedule.after(this.#random.between(0, CLIENT_LATENCY_MS_MAX), () => {
      const isReachable = member.read((result, replica) => {
        if (result.ok) {
          const { store, appliedIndex } = replica.state;
          found ??= { index: appliedIndex, revision: store.revision, compactRevision: store.compactRevision };
          response ??= comparable(store.range(operation));
        }
        this.#respondLater(end, result.ok ? 'ok' : 'rejected');
      });
      if (!isReachable) this.#respondLater(end, 'rejected');
    });
  }

  // ---- the end of a request --------------------------------------------------------------------------------------

  /** Returns a wrapper that calls `end` a single time: when the response arrives or when the request times out. */
  #withTimeout(
    end: (outcome: 'ok' | 'rejected' | 'unknown') => void,
  ): (outcome: 'ok' | 'rejected' | 'unknown') => void {
    let isOver = false;
    const once = (outcome: 'ok' | 'rejected' | 'unknown'): void => {
      if (isOver) return;
      isOver = true;
      this.#timeout.cancel();
      end(outcome);
      if (outcome !== 'ok') this.#member = this.#chooseMember();
      this.isIdle = true;
      this.#scheduleNext();
    };

    this.#timeout.begin(() => once('unknown'));
    return once;
  }

  #respondLater(end: (outcome: 'ok' | 'rejected' | 'unknown') => void, outcome: 'ok' | 'rejected' | 'unknown'): void {
    this.#world.schedule.after(this.#random.between(0, CLIENT_LATENCY_MS_MAX), () => end(outcome));
  }
}

function outcomeOf(result: Result<Response>): 'ok' | 'rejected' | 'unknown' {
  if (result.ok) return 'ok';
  return result.outcome === 'unknown' ? 'unknown' : 'rejected';
}
