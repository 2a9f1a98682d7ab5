/**
 * Deduplicates retried writes: applies a command with a request id only if its session has no cached result for that
 * id.
 */
import { isControl } from '../codec/control.js';
import { type Author, SYSTEM } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import type { Command, RequestId, Response } from '../model/types.js';
import type { ApplyResult } from './applied.js';
import { CachedReads, cachedResponse, encodeCachedResult } from './cached-results.js';
import type { Control } from './control.js';
import type { Session, Sessions } from './sessions.js';
import { NO_EVENTS, refused } from './writer.js';

export class Deduplicator {
  readonly sessions: Sessions;
  readonly #platform: Platform;
  readonly #control: Control;

  constructor(platform: Platform, control: Control) {
    this.sessions = control.sessions;
    this.#platform = platform;
    this.#control = control;
  }

  /** `apply` runs the command. The caller must have checked the author's permissions. */
  apply(command: Command, requestId: RequestId, apply: (reads: CachedReads) => ApplyResult): ApplyResult {
    const { operation, author } = command;
    // Advance cluster time even for a duplicate, because every member's estimate of cluster time relies on every
    // timestamp.
    if (isControl(operation)) this.#control.advanceTime(operation);

    const session = this.sessions.getOrOpen(this.#userOf(author), requestId, this.#nowMs);
    if (session === undefined) return refused('session-lost');
    const result = session.results.get(requestId.number);
    if (result !== undefined) {
      return { response: cachedResponse(this.#platform, result, requestId, command), events: NO_EVENTS };
    }

    const reads = new CachedReads();
    const applied = apply(reads);
    // The command itself has ended the session, by a change of users.
    if (!this.sessions.isOpen(session)) return applied;

    const response =
      applied.response.kind === 'error' ? { ...applied.response, isFinal: true as const } : applied.response;
    this.cacheResult(session, requestId, response, reads.isComplete);
    return response === applied.response ? applied : { ...applied, response };
  }

  /**
   * Returns the request's session if the request has no cached result yet. The caller must then run the write, and call
   * cacheResult().
   */
  beginFirstAttempt(author: Author | undefined, requestId: RequestId): Session | undefined {
    const session = this.sessions.getOrOpen(this.#userOf(author), requestId, this.#nowMs);
    return session?.results.has(requestId.number) === false ? session : undefined;
  }

  cacheResult(session: Session, requestId: RequestId, response: Response, hasAllReads = true): void {
    this.sessions.cacheResult(
      session,
      requestId.number,
      encodeCachedResult(this.#platform, requestId, response, hasAllReads),
    );
  }

  /** Whether the command repeats one that has been applied, so that it adds nothing to the store. */
  isDuplicate({ author, requestId }: Command): boolean {
    return requestId !== undefined && this.sessions.has(this.#userOf(author), requestId);
  }

  /** Returns a start time with which a new session of this user is accepted. */
  newSessionStartMs(user: string | undefined): number {
    return this.sessions.newSessionStartMs(this.#isAuthEnabled ? (user ?? '') : '', this.#nowMs);
  }

  /** Ends the idle sessions. Call this after each wall-clock entry of the log. */
  expire(): void {
    // Snapshots of earlier cluster versions cannot store the time of the last expiry.
    if (this.#control.clusterVersion >= SINCE.sessions) this.sessions.expire(this.#nowMs);
  }

  /**
   * The latest wall-clock time in the log. raiseRevision() clears those times, so fall back to the time of the last
   * expiry.
   */
  get #nowMs(): number {
    return this.#control.revisionDates.latestMs ?? this.sessions.dateMs;
  }

  get #isAuthEnabled(): boolean {
    return this.#control.authStore.state.isEnabled;
  }

  /** The name under which an author's sessions are kept. No user has the empty name. */
  #userOf(author: Author | undefined): string {
    return author === undefined || author === SYSTEM || !this.#isAuthEnabled ? '' : author.user;
  }
}
