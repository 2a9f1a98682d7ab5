/** Deduplicates retried writes: applies a command with a request id only if its session has no cached result for that id. */
import { isControl } from '../codec/control.js';
import { type Author, SYSTEM } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import type { Command, Response, Ticket } from '../model/types.js';
import type { Applied } from './applied.js';
import type { Control } from './control.js';
import { KeptReads, keptResultOf, repeatedResponse } from './kept-results.js';
import type { Session, Sessions } from './sessions.js';
import { NO_EVENTS, refused } from './writer.js';

export class NumberedCommands {
  readonly sessions: Sessions;
  readonly #platform: Platform;
  readonly #control: Control;

  constructor(platform: Platform, control: Control) {
    this.sessions = control.sessions;
    this.#platform = platform;
    this.#control = control;
  }

  /** `apply` runs the command. The caller must have checked the author's permissions. */
  apply(command: Command, ticket: Ticket, apply: (reads: KeptReads) => Applied): Applied {
    const { operation, author } = command;
    // Advance cluster time even for a duplicate, because every member's estimate of cluster time relies on every timestamp.
    if (isControl(operation)) this.#control.advance(operation);
    const session = this.sessions.enter(this.#userOf(author), ticket, this.#nowMs);
    if (session === undefined) return refused('session-lost');
    const result = session.results.get(ticket.number);
    if (result !== undefined)
      return { response: repeatedResponse(this.#platform, result, ticket, command), events: NO_EVENTS };
    const reads = new KeptReads();
    const applied = apply(reads);
    // The command itself has ended the session, by a change of users.
    if (!this.sessions.isOpen(session)) return applied;
    const response =
      applied.response.kind === 'error' ? { ...applied.response, isFinal: true as const } : applied.response;
    this.keep(session, ticket, response, reads.isWhole);
    return response === applied.response ? applied : { ...applied, response };
  }

  /** Returns the request's session if the request has no cached result yet. The caller must then run the write, and call cacheResult(). */
  enterFirst(author: Author | undefined, ticket: Ticket): Session | undefined {
    const session = this.sessions.enter(this.#userOf(author), ticket, this.#nowMs);
    return session?.results.has(ticket.number) === false ? session : undefined;
  }

  keep(session: Session, ticket: Ticket, response: Response, hasAllReads = true): void {
    this.sessions.keep(session, ticket.number, keptResultOf(this.#platform, ticket, response, hasAllReads));
  }

  /** Whether the command repeats one that has been applied, so that it adds nothing to the store. */
  isRepeated({ author, ticket }: Command): boolean {
    return ticket !== undefined && this.sessions.has(this.#userOf(author), ticket);
  }

  /** Returns a start time with which a new session of this user is accepted. */
  openingMs(user: string | undefined): number {
    return this.sessions.openingMs(this.#hasUsers ? (user ?? '') : '', this.#nowMs);
  }

  /** Ends the idle sessions. Call this after each wall-clock entry of the log. */
  expire(): void {
    // Snapshots of earlier cluster versions cannot store the time of the last expiry.
    if (this.#control.clusterVersion >= SINCE.sessions) this.sessions.expire(this.#nowMs);
  }

  /** The latest wall-clock time in the log. raiseRevision() clears those times, so fall back to the time of the last expiry. */
  get #nowMs(): number {
    return this.#control.revisionDates.latestMs ?? this.sessions.dateMs;
  }

  get #hasUsers(): boolean {
    return this.#control.rights.state.isEnabled;
  }

  /** The name under which an author's sessions are kept. No user has the empty name. */
  #userOf(author: Author | undefined): string {
    return author === undefined || author === SYSTEM || !this.#hasUsers ? '' : author.user;
  }
}
