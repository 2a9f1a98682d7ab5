/**
 * Carries the writes of one client process to the members, in runs with sessions. The product's Numbering decides whether and with which
 * ticket a write is sent again. This file only plays the network and the server around it: it loses responses, leaves silent members,
 * refuses attempts, and names each failure as a Setback.
 */
import { type NumberedWrite, Numbering, type Setback } from '@quorate/api/store/numbering';
import type { Failure, Result } from '@quorate/replica/internal';
import { type Command, encodeCommand, type Response, ROOT, SEVENTH_VERSION, type Store } from '@quorate/store';
import { comparable } from '@quorate/store/reference/model-format';
import { type AppliedOnce, withoutFinal } from '../../checks/applied-once.js';
import type { Oracle } from '../../checks/oracle.js';
import type { Question } from '../../checks/questions.js';
import { START_DATE_MS } from '../../world/devices/wrong-calendar.js';
import type { Member } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum one-way latency between client and member, in milliseconds. */
const CALL_MS_MAX = 2;
/** Probability that a member refuses a repetition for a reason of its own, such as a quota. */
const REFUSAL_CHANCE = 0.05;
/** Probability that a lost attempt is still on its way, rather than delivered. */
const DELAY_CHANCE = 0.3;
const SESSION_ID_BOUND = 2 ** 52;
const AUTH_REFUSALS: ReadonlySet<string> = new Set(['user-empty', 'auth-old', 'permission-denied']);

const BROKEN: Setback = { kind: 'unknown', isPassing: true };
const UNKNOWN: Failure = { ok: false, code: 'outcome-unknown', outcome: 'unknown', message: 'may have been applied' };
const REJECTED: Failure = { ok: false, code: 'busy', outcome: 'rejected', message: 'was not applied' };

type Done = (result: Result<Response>) => void;

interface Call {
  readonly question: Question;
  readonly command: Command;
  readonly write: NumberedWrite | undefined;
  readonly done: Done;
  /** Number of the current attempt. Responses to other attempts are ignored. */
  attempt: number;
  isOver: boolean;
}

export interface CallerOptions {
  readonly name: string;
  /** False for a client of etcd, which sends each write once. */
  readonly isNumbered: boolean;
  /** Receives the attempts with a ticket that the client has given up on. They may arrive at any later time. */
  readonly strayed: (command: Command) => void;
}

export class Caller {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #once: AppliedOnce;
  readonly #random: Stream;
  readonly #strayed: CallerOptions['strayed'];
  readonly #numbering: Numbering | undefined;
  readonly #errorMs: number;
  /** False until the store has accepted one of this caller's sessions. */
  #hasSucceeded = false;

  constructor(world: World, { name, isNumbered, strayed }: CallerOptions) {
    this.#world = world;
    this.#oracle = world.oracle as Oracle;
    this.#once = this.#oracle.once as AppliedOnce;
    this.#strayed = strayed;
    const random = world.random.stream(`caller ${name}`);
    this.#random = random;
    this.#errorMs = random.pick([-1, 0, 1]) * (world.scenario.clientClockErrorMs ?? 0);
    // The monotonic clock of a suspended machine misses the time that has passed.
    const isSuspended = random.chance(0.5);
    const clock = {
      nowMs: () => world.schedule.nowMs + (isSuspended ? 0 : world.jumpedMs),
      dateMs: () => START_DATE_MS + world.schedule.nowMs + world.jumpedMs + this.#errorMs,
    };
    this.#numbering = isNumbered ? new Numbering(clock, () => random.integer(SESSION_ID_BOUND)) : undefined;
  }

  /** Like send(), for a client that keeps no Question of its own. */
  ask(member: Member, client: number, operation: Command['operation'], done: Done): () => void {
    const { schedule } = this.#world;
    const question: Question = {
      client,
      via: member.name,
      operation,
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      answer: undefined,
      index: undefined,
      expected: undefined,
      isCopy: true,
    };
    const abandon = this.send(member, question, this.#oracle.questions.add(question), (result) => {
      question.outcome = result.ok ? 'ok' : result.outcome === 'unknown' ? 'unknown' : 'rejected';
      question.endedMs = schedule.nowMs;
      if (result.ok) question.answer = comparable(result.value);
      done(result);
    });
    return () => {
      abandon();
      if (question.outcome === 'pending') question.outcome = 'unknown';
    };
  }

  /** Sends a write, at first to `member`. Returns the function that the client calls at its deadline. */
  send(member: Member, question: Question, command: Command, done: Done): () => void {
    const write = command.operation.kind === 'lease-renew' ? undefined : this.#numbering?.begin();
    const call: Call = { question, command, write, done, attempt: 0, isOver: false };
    this.#attempt(call, member);
    return () => this.#end(call, undefined);
  }

  #end(call: Call, result: Result<Response> | undefined): void {
    if (call.isOver) return;
    call.isOver = true;
    call.write?.end();
    if (result !== undefined) call.done(result);
  }

  #attempt(call: Call, member: Member): void {
    if (call.isOver) return;
    const { schedule, scenario, isStorm } = this.#world;
    const { attempt, write } = call;
    const command = { ...call.command, ticket: write?.ticket };
    if (command.ticket !== undefined) this.#once.sent(command.ticket, call.question);
    const isCurrent = (): boolean => !call.isOver && call.attempt === attempt;
    const failed = (setback: Setback, result?: Result<Response>): void => {
      if (!isCurrent()) return;
      if (setback.kind === 'unknown' && command.ticket !== undefined) this.#strayed(command);
      this.#failed(call, member, setback, result);
    };
    const { life, replica } = member;
    if (replica === undefined) return failed({ kind: 'refused', isPassing: true });
    const { store } = replica.state;
    if (command.ticket !== undefined && store.clusterVersion < SEVENTH_VERSION) return failed({ kind: 'unsupported' });
    if (isStorm && write?.isInDoubt === true && this.#random.chance(REFUSAL_CHANCE))
      return failed({ kind: 'refused', isPassing: false });
    const isLost = isStorm && this.#random.chance(scenario.lostResponses ?? 0);
    if (isLost) {
      this.#once.count('lost responses');
      schedule.after(this.#random.between(0, this.#electionMs / 2), () => failed(BROKEN));
      if (command.ticket !== undefined && this.#random.chance(DELAY_CHANCE)) return;
    }
    const watch = (): void => {
      if (!isCurrent()) return;
      if (member.life !== life || write?.isRecognised === true) failed(BROKEN);
      else schedule.after(2 * this.#electionMs, watch);
    };
    schedule.after(this.#random.between(1, 4) * this.#electionMs, watch);
    deliver(this.#world, member, command, (result) => {
      if (isLost || !isCurrent()) return;
      const setback = setbackOf(result, member.replica?.state.store ?? store, write?.isInDoubt === true);
      if (setback === undefined) this.#succeeded(call, member, result);
      else failed(setback, result);
    });
  }

  get #electionMs(): number {
    return this.#world.scenario.electionTicks * this.#world.scenario.tickMs;
  }

  #succeeded(call: Call, { replica }: Member, result: Result<Response>): void {
    const { write, question } = call;
    if (write?.isInDoubt === true) {
      if (this.#world.scenario.plan === 'false-signs') this.#once.count('repetitions amid false signs');
      const loaded = replica && Math.min(replica.snapshots.index, this.#oracle.firstIndexOf(replica.state.store));
      if ((loaded ?? 0) >= (question.index ?? Number.POSITIVE_INFINITY)) this.#once.count('results from a snapshot');
    }
    this.#hasSucceeded ||= write?.ticket !== undefined;
    write?.succeeded();
    this.#end(call, result);
  }

  #failed(call: Call, member: Member, setback: Setback, result: Result<Response> | undefined): void {
    const { schedule, members, log } = this.#world;
    const { write, question } = call;
    this.#count(setback, write?.isInDoubt === true);
    call.attempt += 1;
    const verdict = write?.failed(setback) ?? (setback.kind === 'unknown' ? 'unknown' : 'fail');
    log.record('client', `c${question.client}`, verdict.length, () => {
      return `attempt ${call.attempt} at a ${question.operation.kind} via ${member.name}: ${setback.kind}, ${verdict}`;
    });
    if (verdict === 'unknown') this.#end(call, UNKNOWN);
    else if (verdict === 'fail') {
      const isFinal = setback.kind === 'final' && result?.ok === true;
      this.#end(call, isFinal ? { ok: true, value: withoutFinal(result.value) } : REJECTED);
    } else {
      const next = verdict === 'resend' ? member : this.#random.pick(members);
      const pauseMs = verdict === 'resend' ? 0 : (Math.min(call.attempt, 8) * this.#electionMs) / 16;
      schedule.after(this.#random.between(0, pauseMs + CALL_MS_MAX), () => this.#attempt(call, next));
    }
  }

  #count(setback: Setback, isInDoubt: boolean): void {
    const once = this.#once;
    if (setback.kind === 'unsupported') once.count(isInDoubt ? 'tickets unsupported in doubt' : 'tickets unsupported');
    else if (setback.kind === 'refused' && !setback.isPassing && isInDoubt) once.count('repetitions refused');
    else if (setback.kind === 'session-lost' && this.#errorMs !== 0 && !this.#hasSucceeded && !isInDoubt)
      once.count('wrong clocks refused');
  }
}

/** Hands a command to a member. As a server does, the member names the author only if it knows that authentication is enabled. */
export function deliver({ platform }: World, member: Member, command: Command, done: Done): void {
  const auth = member.replica?.state.store.auth;
  const author = auth?.isEnabled === true ? { user: ROOT, revision: auth.revision } : undefined;
  member.execute(encodeCommand(platform, { ...command, author }), done);
}

/** Returns undefined for a response that is the write's result. */
function setbackOf(result: Result<Response>, store: Store, isInDoubt: boolean): Setback | undefined {
  if (!result.ok) {
    if (result.outcome === 'unknown') return BROKEN;
    return { kind: 'refused', isPassing: isInDoubt || result.code === 'no-leader' };
  }
  const response = result.value;
  if (response.kind !== 'error') return undefined;
  if (response.isFinal === true) return { kind: 'final' };
  if (response.code === 'session-lost') return { kind: 'session-lost', openingMs: store.numbered.openingMs(ROOT) };
  if (response.code === 'result-not-kept') return { kind: 'unknown', isPassing: false };
  return AUTH_REFUSALS.has(response.code) ? { kind: 'refused', isPassing: false } : undefined;
}
