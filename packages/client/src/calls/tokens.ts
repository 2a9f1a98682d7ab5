/** Caches the auth token that all calls share, and fetches a new token when the server rejects it. */
import type { EtcdErrorName } from '@quorate/proto';
import type { Connection } from '../transport/connection.js';

/** Errors that can be fixed by fetching a new auth token. The request was not applied, so a retry is safe. */
const TOKEN_ERRORS: ReadonlySet<EtcdErrorName | undefined> = new Set<EtcdErrorName>([
  'InvalidAuthToken',
  'AuthOldRevision',
  'UserEmpty',
]);

/** An auth token, or undefined if authentication is not in use. */
export type Token = string | undefined;

export class Tokens {
  readonly #fetch: ((connection: Connection) => Promise<Token>) | undefined;
  #token: Promise<Token> | undefined;
  #isFetching = false;

  /** `fetch` is the function that requests a new auth token. Pass undefined for a client without credentials. */
  constructor(fetch: ((connection: Connection) => Promise<Token>) | undefined) {
    this.#fetch = fetch;
  }

  /** Returns the token. If fetching it fails, the next call tries again. */
  get(connection: Connection): Promise<Token> {
    if (this.#fetch === undefined) return Promise.resolve(undefined);
    if (this.#token === undefined) {
      this.#isFetching = true;
      this.#token = this.#fetch(connection).finally(() => {
        this.#isFetching = false;
      });
      this.#token.catch(() => {
        this.#token = undefined;
      });
    }
    return this.#token;
  }

  /** Discards the cached auth token if the error says that it is invalid. Returns true if the call can be retried with a new token. */
  renew(error: EtcdErrorName | undefined): boolean {
    if (this.#fetch === undefined || !TOKEN_ERRORS.has(error)) return false;
    // Many calls may fail with the same stale token. If a new token is already being fetched, do not start another fetch.
    if (!this.#isFetching) this.#token = undefined;
    return true;
  }
}
