/** Caches the auth token that all calls share, and fetches a new token when the server rejects it. */
import { systemClock } from '@quorate/api';
import { needsNewToken, type RefusalCode } from '@quorate/proto/refusals';
import type { Connection } from '../transport/connection.js';

/** Maximum random delay of refresh()'s login. Without it, all clients would log in at once after a leader change. */
const REFRESH_SPREAD_MS = 60_000;

/** An auth token, or undefined if authentication is not in use. */
export type Token = string | undefined;

export class TokenCache {
  readonly #fetch: ((connection: Connection) => Promise<Token>) | undefined;
  #current: Token;
  #isUsable: boolean;
  #fetching: Promise<void> | undefined;

  /** `fetch` is the function that requests a new auth token. Pass undefined for a client without credentials. */
  constructor(fetch: ((connection: Connection) => Promise<Token>) | undefined) {
    this.#fetch = fetch;
    this.#isUsable = fetch === undefined;
  }

  /** The token that was fetched last. */
  get current(): Token {
    return this.#current;
  }

  /** Whether `current` can be used. If not, await fetch() first. */
  get isUsable(): boolean {
    return this.#isUsable;
  }

  /** Fetches a token, once for all calls that wait for it. If fetching fails, the next call tries again. */
  async fetch(connection: Connection): Promise<void> {
    this.#fetching ??= this.#fetch?.(connection)
      .finally(() => {
        this.#fetching = undefined;
      })
      .then((token) => {
        this.#current = token;
        this.#isUsable = true;
      });
    await this.#fetching;
  }

  /**
   * Replaces, in the background, a token that only some members refuse. Using a token extends its life only at the
   * member that receives it, so an old token stays valid at the preferred endpoint while a new leader would always
   * refuse it.
   */
  refresh(error: RefusalCode, preferred: () => Connection | undefined): void {
    if (this.#fetch === undefined || !needsNewToken(error)) return;
    const refused = this.#current;
    const logIn = (): void => {
      const connection = preferred();
      if (connection !== undefined && this.#current === refused) this.fetch(connection).catch(() => undefined);
    };
    systemClock.after(Math.random() * REFRESH_SPREAD_MS, logIn, true);
  }

  /**
   * Discards the cached auth token if the error says that it is invalid. Returns true if the call can be retried with a
   * new token.
   */
  discardIfInvalid(error: RefusalCode): boolean {
    if (this.#fetch === undefined || !needsNewToken(error)) return false;
    this.#isUsable = false;
    return true;
  }
}
