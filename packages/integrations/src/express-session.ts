/** The entry point `quorate/express-session`. */
import type { Store } from '@quorate/api';
import session, { type SessionData } from 'express-session';
import { report, type SessionStoreOptions, Sessions } from './sessions.js';

export type { SessionStoreOptions } from './sessions.js';

const Base: typeof session.Store = session.Store;

/** Keeps the sessions of express-session: `session({ store: new SessionStore(store), ... })`. */
export class SessionStore extends Base {
  readonly #sessions: Sessions<SessionData>;

  constructor(store: Store | PromiseLike<Store>, options?: SessionStoreOptions) {
    super();
    this.#sessions = new Sessions(store, options);
  }

  override get(id: string, callback: (error: unknown, data?: SessionData | null) => void): void {
    report(this.#sessions.get(id), callback);
  }

  override set(id: string, data: SessionData, callback?: (error?: unknown) => void): void {
    report(this.#sessions.set(id, data), callback);
  }

  /** Prolongs a session. Only the cookie is replaced, because another request may have changed the rest. */
  override touch(id: string, { cookie }: SessionData, callback?: (error?: unknown) => void): void {
    report(this.#sessions.touch(id, cookie), callback);
  }

  override destroy(id: string, callback?: (error?: unknown) => void): void {
    report(this.#sessions.keys.delete(id), callback);
  }

  override all(callback: (error: unknown, all?: Record<string, SessionData>) => void): void {
    report(this.#sessions.all(), callback);
  }

  override length(callback: (error: unknown, count?: number) => void): void {
    report(this.#sessions.count(), callback);
  }

  override clear(callback?: (error?: unknown) => void): void {
    report(this.#sessions.keys.clear(''), callback);
  }
}
