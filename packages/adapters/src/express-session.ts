/** The entry point `quorate/express-session`. */
import type { Store } from '@quorate/api';
import session, { type SessionData } from 'express-session';
import { type SessionStoreOptions, toCallback, WebSessions } from './sessions.js';

export type { SessionStoreOptions } from './sessions.js';

const Base: typeof session.Store = session.Store;

/** Keeps the sessions of express-session: `session({ store: new SessionStore(store), ... })`. */
export class SessionStore extends Base {
  readonly #sessions: WebSessions<SessionData>;
  /**
   * The id under which each session object was loaded or saved. Saving it again must not recreate a session that a
   * logout has destroyed.
   */
  readonly #storedIds = new WeakMap<object, string>();

  constructor(store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>), options?: SessionStoreOptions) {
    super();
    this.#sessions = new WebSessions(store, options);
  }

  override get(id: string, callback: (error: unknown, data?: SessionData | null) => void): void {
    toCallback(this.#get(id), callback);
  }

  /** express-session calls this method for a session that it has loaded, and never for a new one. */
  override createSession(...given: Parameters<session.Store['createSession']>): session.Session & SessionData {
    const loaded = super.createSession(...given);
    this.#storedIds.set(loaded, loaded.id);
    const renewable = this.#sessions.loaded.get(given[1]);
    if (renewable !== undefined) this.#sessions.loaded.set(loaded, renewable);
    return loaded;
  }

  override set(id: string, data: SessionData, callback?: (error?: unknown) => void): void {
    toCallback(this.#set(id, data), callback);
  }

  /** Prolongs a session without sending its data, which another request may have changed. */
  override touch(id: string, data: SessionData, callback?: (error?: unknown) => void): void {
    toCallback(this.#sessions.touch(id, data), callback);
  }

  override destroy(id: string, callback?: (error?: unknown) => void): void {
    toCallback(this.#sessions.keys.delete(id), callback);
  }

  override all(callback: (error: unknown, all?: Record<string, SessionData>) => void): void {
    toCallback(this.#sessions.all(), callback);
  }

  override length(callback: (error: unknown, count?: number) => void): void {
    toCallback(this.#sessions.count(), callback);
  }

  override clear(callback?: (error?: unknown) => void): void {
    toCallback(this.#sessions.keys.clear(''), callback);
  }

  async #get(id: string): Promise<SessionData | null> {
    const data = await this.#sessions.get(id);
    if (typeof data === 'object' && data !== null) this.#storedIds.set(data, id);
    return data;
  }

  async #set(id: string, data: SessionData): Promise<void> {
    if (this.#storedIds.get(data) === id) return await this.#sessions.replace(id, data);
    // The write may give the key another lease.
    this.#sessions.loaded.delete(data);
    await this.#sessions.set(id, data);
    // A request may save its new session early, and again at its end. Only the session of a request has an `id`.
    if ((data as Partial<session.Session>).id === id) this.#storedIds.set(data, id);
  }
}
