/**
 * A client that exercises the full store API, one request at a time. It writes leased keys, deletes ranges, runs transactions, manages
 * leases, requests compactions and reads ranges linearizably. The reference model (checks/oracle.ts) verifies the responses.
 */

import type { Result } from '@quorate/core';
import { encodeCommand, type Response } from '@quorate/store';
import { comparable } from '@quorate/store/reference/model-format';
import type { Oracle } from '../../checks/oracle.js';
import { describe, type Question } from '../../checks/questions.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import { STORE_ASKS, type StoreAsk } from '../../world/scenario.js';
import type { World } from '../../world/world.js';
import type { RetryingCaller } from './caller.js';
import { LeaseHolder } from './lease-holder.js';
import { QuestionDrawer } from './store-questions.js';
import { TimeLimit } from './time-limit.js';

/** Maximum one-way latency between client and member, in milliseconds. */
const CALL_MS_MAX = 2;
const SWITCH_CHANCE = 0.2;
const LEADER_CHANCE = 0.5;
/** A requested compaction is at most this many revisions behind the current revision. */
const COMPACTED_BACK = 20;

export class StoreClient {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #number: number;
  readonly #random: Stream;
  readonly #drawer: QuestionDrawer;
  readonly #leases: LeaseHolder;
  readonly #limit: TimeLimit;
  /** Undefined in runs without sessions. */
  readonly #caller: RetryingCaller | undefined;
  #member: SimulatedMember;
  #stopped = false;
  #sequence = 0;
  /** Highest revision seen in a response. */
  #revision = 1;
  isIdle = true;
  /**
   * Number of read requests by outcome. Other kinds of request are not counted here, because the reference model (checks/oracle.ts) records
   * them.
   */
  readonly reads = { ok: 0, rejected: 0, unknown: 0 };

  constructor(world: World, oracle: Oracle, number: number, caller: RetryingCaller | undefined) {
    this.#caller = caller;
    this.#world = world;
    this.#oracle = oracle;
    this.#number = number;
    this.#random = world.random.stream(`store client ${number}`);
    const { storeKeys, leaseSecondsMax, clientTimeoutMs } = world.scenario;
    this.#limit = new TimeLimit(world.schedule, clientTimeoutMs);
    const leases = new LeaseHolder(this.#random, number, leaseSecondsMax);
    this.#leases = leases;
    const revision = (): number => this.#revision;
    this.#drawer = new QuestionDrawer(this.#random, {
      keys: storeKeys,
      get revision() {
        return revision();
      },
      get leases() {
        return leases.known;
      },
      fresh: () => this.#fresh(),
    });
    this.#member = this.#choose();
  }

  start(): void {
    this.#later();
  }

  stop(): void {
    this.#stopped = true;
  }

  #fresh(): string {
    this.#sequence += 1;
    return `${this.#random.integer(9)}.${this.#number}.${this.#sequence}`;
  }

  #later(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, 2 * scenario.storeThinkMs), () => this.#next());
  }

  #choose(): SimulatedMember {
    const { members } = this.#world;
    const leaders = members.filter(({ replica }) => replica?.raft.role === 'leader');
    return this.#random.pick(leaders.length > 0 && this.#random.chance(LEADER_CHANCE) ? leaders : members);
  }

  #next(): void {
    if (this.#stopped) return;
    this.isIdle = false;
    if (this.#random.chance(SWITCH_CHANCE)) this.#member = this.#choose();
    const ask = this.#world.isQuiet ? 'range' : this.#draw();
    if (ask === 'range') this.#read();
    else this.#execute(this.#operation(ask));
  }

  #draw(): StoreAsk {
    const { storeMix } = this.#world.scenario;
    let draw = this.#random.between(
      0,
      STORE_ASKS.reduce((sum, ask) => sum + storeMix[ask], 0),
    );
    return STORE_ASKS.find((ask) => (draw -= storeMix[ask]) < 0) ?? 'put';
  }

  #operation(ask: Exclude<StoreAsk, 'range'>): Question['operation'] {
    const { nowMs } = this.#world.schedule;
    switch (ask) {
      case 'put':
        return this.#drawer.put() as Question['operation'];
      case 'delete':
        return this.#drawer.delete() as Question['operation'];
      case 'txn':
        return this.#drawer.txn();
      case 'lease':
        return this.#leases.next(nowMs);
      case 'compact':
      default:
        return { kind: 'compact', revision: Math.max(1, this.#revision + 2 - this.#random.integer(COMPACTED_BACK)) };
    }
  }

  // ---- commands --------------------------------------------------------------------------------------------------

  #execute(operation: Question['operation']): void {
    const { schedule, platform } = this.#world;
    const member = this.#member;
    const question: Question = {
      client: this.#number,
      via: member.name,
      operation,
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      answer: undefined,
      index: undefined,
      expected: undefined,
    };
    const command = this.#oracle.questions.add(question);
    let abandon: (() => void) | undefined;
    const end = this.#ending((outcome) => {
      abandon?.();
      this.#ended(question, outcome);
    });
    schedule.after(this.#random.between(0, CALL_MS_MAX), () => {
      this.#noteArrival(question, member);
      const done = (result: Result<Response>): void => {
        // Copy the response, because its values are views into memory that may change.
        if (result.ok && question.outcome === 'pending') question.answer = comparable(result.value);
        this.#answerLater(end, outcomeOf(result));
      };
      if (this.#caller !== undefined) abandon = this.#caller.send(member, question, command, done);
      else if (!member.execute(encodeCommand(platform, command), done)) this.#answerLater(end, 'rejected');
    });
  }

  /**
   * Records the arrival of a request at a paused member, such as a paused leader. The member processes the request only after the pause.
   */
  #noteArrival(question: Question, member: SimulatedMember): void {
    const { life, replica, isPaused, pausedMs } = member;
    if (life === undefined || replica === undefined || !isPaused) return;
    const { schedule } = this.#world;
    const { role, term } = replica.raft;
    const arrival = { term: role === 'leader' ? term : 0, arrivedMs: schedule.nowMs, pausedMs };
    question.arrival = { ...arrival, resumedMs: undefined };
    member.enter(life, () => {
      question.arrival = { ...arrival, resumedMs: schedule.nowMs };
    });
  }

  #ended(question: Question, outcome: 'ok' | 'rejected' | 'unknown'): void {
    const { schedule, log } = this.#world;
    question.outcome = outcome;
    question.endedMs = schedule.nowMs;
    log.record('client', `s${this.#number}`, outcome.length, () => describe(question));
    const { operation, answer } = question;
    if (outcome === 'rejected') this.#oracle.questions.refused(question);
    const isOfLease =
      operation.kind === 'lease-grant' || operation.kind === 'lease-renew' || operation.kind === 'lease-revoke';
    if (isOfLease && outcome === 'unknown') this.#leases.abandon(operation.lease);
    if (outcome !== 'ok') return;
    const { revision, code } = answer as { readonly revision?: number; readonly code?: string };
    this.#revision = Math.max(this.#revision, revision ?? 0);
    if (isOfLease) this.#leases.answered(operation, code, schedule.nowMs);
  }

  // ---- reads -----------------------------------------------------------------------------------------------------

  #read(): void {
    const { schedule } = this.#world;
    const operation = this.#drawer.read();
    const member = this.#member;
    const invokedMs = schedule.nowMs;
    let found: { readonly index: number; readonly revision: number; readonly compactRevision: number } | undefined;
    let answer: unknown;
    const end = this.#ending((outcome) => {
      this.reads[outcome] += 1;
      if (outcome !== 'ok' || found === undefined) return;
      const who = { client: this.#number, via: member.name, operation, invokedMs, endedMs: schedule.nowMs };
      this.#revision = Math.max(this.#revision, found.revision);
      this.#oracle.read({ ...who, ...found, answer });
    });
    schedule.after(this.#random.between(0, CALL_MS_MAX), () => {
      const isThere = member.read((result, replica) => {
        if (result.ok) {
          const { store, appliedIndex } = replica.state;
          found ??= { index: appliedIndex, revision: store.revision, compactRevision: store.compactRevision };
          answer ??= comparable(store.range(operation));
        }
        this.#answerLater(end, result.ok ? 'ok' : 'rejected');
      });
      if (!isThere) this.#answerLater(end, 'rejected');
    });
  }

  // ---- the end of a request --------------------------------------------------------------------------------------

  /** Returns a wrapper that calls `end` a single time: when the response arrives or when the request times out. */
  #ending(end: (outcome: 'ok' | 'rejected' | 'unknown') => void): (outcome: 'ok' | 'rejected' | 'unknown') => void {
    let isOver = false;
    const once = (outcome: 'ok' | 'rejected' | 'unknown'): void => {
      if (isOver) return;
      isOver = true;
      this.#limit.over();
      end(outcome);
      if (outcome !== 'ok') this.#member = this.#choose();
      this.isIdle = true;
      this.#later();
    };
    this.#limit.begin(() => once('unknown'));
    return once;
  }

  #answerLater(end: (outcome: 'ok' | 'rejected' | 'unknown') => void, outcome: 'ok' | 'rejected' | 'unknown'): void {
    this.#world.schedule.after(this.#random.between(0, CALL_MS_MAX), () => end(outcome));
  }
}

function outcomeOf(result: Result<Response>): 'ok' | 'rejected' | 'unknown' {
  if (result.ok) return 'ok';
  return result.outcome === 'unknown' ? 'unknown' : 'rejected';
}
