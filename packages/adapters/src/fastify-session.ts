/** The entry point `quorate/fastify-session`. */
import type { Store } from '@quorate/api';
import { type SessionStoreOptions, type StoredSession, toCallback, WebSessions } from './sessions.js';

export type { SessionStoreOptions } from './sessions.js';

/** The property in which @fastify/session notes which login a stored session belongs to. */
const METADATA = '__fastifySessionMetadata';

type WithMetadata = { readonly [METADATA]?: { readonly generation?: string } };

/** Keeps the sessions of @fastify/session: `app.register(session, { store: new SessionStore(store), ... })`. */
export class SessionStore {
  readonly #sessions: WebSessions<StoredSession>;

  constructor(store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>), options?: SessionStoreOptions) {
    this.#sessions = new WebSessions(store, options);
  }

  // oxlint-disable-next-line no-unnecessary-type-parameters -- each application declares its own type of session
  get<Session>(id: string, callback: (error: unknown, session?: Session | null) => void): void {
    toCallback(this.#sessions.get(id) as Promise<Session | null>, callback);
  }

  set(id: string, session: StoredSession, callback: (error?: unknown) => void): void {
    toCallback(this.#sessions.set(id, session), callback);
  }

  /** Replaces a session. Fails with the code `ENOENT` if another request has destroyed or regenerated it. */
  compareAndSet(id: string, generation: string, session: StoredSession, callback: (error?: unknown) => void): void {
    toCallback(this.#replace(id, generation, session), callback);
  }

  destroy(id: string, callback: (error?: unknown) => void): void {
    toCallback(this.#sessions.keys.delete(id), callback);
  }

  async #replace(id: string, generation: string, session: StoredSession): Promise<void> {
    const hasGeneration = (one: StoredSession): boolean =>
      ((one as WithMetadata)[METADATA]?.generation ?? id) === generation;
    // A save that starts a new generation is never merged, because the saves after it must fail.
    const kept = hasGeneration(session) ? generation : undefined;
    const isWritten = await this.#sessions.update(id, (stored) => (hasGeneration(stored) ? session : undefined), kept);
    if (!isWritten) throw Object.assign(new Error('the session was destroyed or regenerated'), { code: 'ENOENT' });
  }
}
