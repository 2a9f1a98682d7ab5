/**
 * Checks the rule `applied once`: of all the log entries of one write, only the first that the store accepts has an effect, and each later
 * one gets the first one's response or a refusal.
 *
 * The check knows which write a request id belongs to from the client, and never forgets a write. A store may refuse a request id for
 * reasons that the model does not follow, such as the size of its sessions. So a shadow, a real state machine that never restarts, applies
 * the log too. The model takes nothing from the shadow but its refusals, and every member must agree with the model (oracle.ts).
 */

import { StateMachine } from '@quorate/core';
import type { Entry } from '@quorate/raft';
import type { Command, Platform, Response, Ticket } from '@quorate/store';
import { comparable } from '@quorate/store/reference/model-format';
import { describe, type Question, tell } from './questions.js';
import { require } from './violation.js';

const RULE = 'applied once';
/** Milliseconds for which a session outlasts its last write. Only the statistics use this. */
const SESSION_MS = 600_000;
/** Errors with which the store rejects an attempt without running it. */
const REFUSALS: ReadonlySet<string> = new Set(['session-lost', 'user-empty', 'auth-old', 'permission-denied']);

/** The situations that runs with sessions count, to show that they occur. */
export type Situation =
  | 'lost responses'
  | 'repetitions recognised'
  | 'errors repeated'
  | 'results not kept'
  | 'results from a snapshot'
  | 'repetitions amid false signs'
  | 'late duplicates'
  | 'duplicates of forgotten writes'
  | 'duplicates after the session'
  | 'sessions expired'
  | 'sessions evicted'
  | 'sessions ended by authentication'
  | 'wrong clocks refused'
  | 'tickets unsupported'
  | 'tickets unsupported in doubt'
  | 'upgrades to tickets'
  | 'repetitions refused';

export class AppliedOnce {
  readonly #witness: StateMachine;
  readonly #writes = new Map<string, Question>();
  /** The wall-clock time, as recorded in the log, at which each write was applied. */
  readonly #datesMs = new Map<Question, number>();
  /** The shadow state machine's response to the current entry. */
  #response: Response | undefined;
  /** Net number of sessions that the current entry has removed from the shadow state machine. */
  #ended = 0;
  readonly #opened = new Set<number>();
  readonly counts: Partial<Record<Situation, number>> = {};

  constructor(platform: Platform) {
    this.#witness = new StateMachine(platform);
  }

  count(situation: Situation, times: number = 1): void {
    if (times > 0) this.counts[situation] = (this.counts[situation] ?? 0) + times;
  }

  /** Records the write that an attempt belongs to. */
  sent(ticket: Ticket, question: Question): void {
    this.#writes.set(nameOf(ticket), question);
  }

  /** Call this for each entry, in log order. Configuration entries are applied without their data, which the shadow does not need. */
  witness(entry: Entry): void {
    const { sessions } = this.#witness.store.numbered;
    const before = sessions.count;
    const applied = this.#witness.apply(entry.type === 'normal' ? entry : { ...entry, data: new Uint8Array(0) });
    this.#response = applied?.response;
    this.#ended = before - sessions.count;
    if (applied === undefined) this.count('sessions expired', this.#ended);
    else if (applied.kind === 'auth') this.count('sessions ended by authentication', this.#ended);
  }

  /** Returns whether the model must run the command that applyToShadow() has just seen. */
  isNew({ ticket }: Command, index: number): boolean {
    const response = this.#response;
    const code = response?.kind === 'error' ? response.code : '';
    const question = ticket && this.#writes.get(nameOf(ticket));
    const dateMs = this.#witness.store.dates.latestMs ?? 0;
    if (question?.index === undefined) {
      if (REFUSALS.has(code)) return false;
      if (ticket === undefined || question === undefined) return true;
      this.#datesMs.set(question, dateMs);
      this.count('sessions evicted', this.#ended + (this.#opened.has(ticket.session) ? 0 : 1));
      this.#opened.add(ticket.session);
      return true;
    }
    if (code === 'session-lost') {
      const isOld = dateMs - (this.#datesMs.get(question) ?? dateMs) >= SESSION_MS;
      this.count(isOld ? 'duplicates after the session' : 'duplicates of forgotten writes');
    } else if (code === 'result-not-kept') this.count('results not kept');
    else if (!REFUSALS.has(code)) {
      const told = tell(comparable(withoutFinal(response as Response)));
      require(told === tell(question.expected), RULE, () => {
        return `entry ${index} repeats ${describe(question)}; it gets ${told}, the first got ${tell(question.expected)}`;
      });
      this.count(code === '' ? 'repetitions recognised' : 'errors repeated');
    }
    return false;
  }
}

/** Drops an error's `isFinal` flag, which the reference model does not have. */
export function withoutFinal(response: Response): Response {
  if (response.kind !== 'error') return response;
  const { kind, code, position } = response;
  return { kind, code, ...(position !== undefined && { position }) };
}

function nameOf({ session, sinceMs, number }: Ticket): string {
  return `${session} ${sinceMs} ${number}`;
}
