/** Web sessions as JSON, one key each. A key expires with its session's cookie. */
import { op, type Store, when } from '@quorate/api';
import { checks, type OptionChecks } from '@quorate/api/arguments';
import { ADAPTER_CHECKS, type AdapterOptions, type Created, PrefixedStore, ttlOptions } from './prefixed-store.js';
import { EXTENT } from './waiting-calls.js';

export interface SessionStoreOptions extends AdapterOptions {
  /** The beginning of every session's key. Default: `sessions/`. */
  readonly prefix?: string | undefined;
  /** Milliseconds for which a session is kept if its cookie has no expiry. Default: one day. */
  readonly ttlMs?: number | undefined;
}

/** The part of a session that the adapters read. */
export interface StoredSession {
  readonly cookie: { readonly expires?: Date | string | null | undefined };
}

type Change<Session> = (stored: Session) => Session | undefined;

const OPTIONS: OptionChecks<SessionStoreOptions> = { ...ADAPTER_CHECKS, ttlMs: checks.ttlMs(1) };
const DAY_MS = 86_400_000;

export class WebSessions<Session extends StoredSession> {
  readonly keys: PrefixedStore;
  readonly #ttlMs: number;

  constructor(
    store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
    options: SessionStoreOptions | undefined,
  ) {
    const { prefix = 'sessions/', ttlMs = DAY_MS } = checks.optionsOf('SessionStore', options, OPTIONS);
    this.keys = new PrefixedStore(store, prefix);
    this.#ttlMs = ttlMs;
  }

  async get(id: string): Promise<Session | null> {
    const value = await this.keys.get(id);
    return value === undefined ? null : this.#parse(value);
  }

  async set(id: string, session: Session): Promise<void> {
    // A retry may come seconds later, so it creates no session: the user may have logged out meanwhile.
    const repeat = async (store: Store): Promise<Created> => {
      for (;;) {
        const outcome = await this.#tryUpdate(store, id, () => session);
        if (outcome === 'declined') throw new Error('the session does not exist');
        // Retry after a conflict: the concurrent write may be a touch(), which stores the old data again.
        if (outcome === 'written') return { created: false };
      }
    };
    await this.keys.set(id, JSON.stringify(session), this.#ttlMsOf(session), repeat);
  }

  /**
   * Like set(), but does not recreate a destroyed or expired session. The write then counts as having happened before
   * the session ended.
   */
  async replace(id: string, session: Session): Promise<void> {
    const key = this.keys.prefix + id;
    const ttlMs = this.#ttlMsOf(session);
    if (ttlMs <= 0) return void (await this.keys.delete(id));
    const put = op.put(key, JSON.stringify(session), ttlOptions(ttlMs));
    const send = async (): Promise<boolean> =>
      (await this.keys.write((store) => store.txn().when(when.exists(key)).do(put).commit())).succeeded;
    await this.keys.order.write(id, { extent: EXTENT.existingValue, send });
  }

  /**
   * Replaces a session with the result of `change`, unless that is undefined, and resolves with whether it did. A
   * session that another request has destroyed meanwhile stays destroyed. Consecutive updates with one `generation`
   * must have the same condition and keep it true, because only the last is sent.
   */
  async update(id: string, change: Change<Session>, generation?: string): Promise<boolean> {
    const send = async (): Promise<boolean> => {
      for (;;) {
        const outcome = await this.keys.write((store) => this.#tryUpdate(store, id, change));
        if (outcome !== 'overtaken') return outcome === 'written';
      }
    };
    return await this.keys.order.write(id, { extent: EXTENT.unknown, generation, send });
  }

  /**
   * Extends a session by replacing its cookie. One attempt is enough: a request that has written the session meanwhile
   * has also prolonged it, and a browser's parallel requests would otherwise retry against each other.
   */
  async touch(id: string, cookie: Session['cookie']): Promise<void> {
    const send = async (): Promise<boolean> =>
      (await this.keys.write((store) => this.#tryUpdate(store, id, (stored) => ({ ...stored, cookie })))) === 'written';
    await this.keys.order.write(id, { extent: EXTENT.expiry, send });
  }

  async all(): Promise<Record<string, Session>> {
    const all: [string, Session][] = [];
    for await (const [id, value] of this.keys.scan('')) {
      try {
        all.push([id, this.#parse(value)]);
      } catch {
        // The key is not named, because a session's id is a secret.
        warn(new Error(`a key under ${this.keys.prefix} does not contain JSON and was omitted from the list`));
      }
    }
    return Object.fromEntries(all);
  }

  async count(): Promise<number> {
    await this.keys.order.settled();
    return (await (await this.keys.store).kv.range({ prefix: this.keys.prefix, countOnly: true })).count;
  }

  async #tryUpdate({ kv }: Store, id: string, change: Change<Session>): Promise<'written' | 'declined' | 'overtaken'> {
    const key = this.keys.prefix + id;
    const found = await kv.get(key);
    const next = found && change(this.#parse(found.value));
    if (found === undefined || next === undefined) return 'declined';
    const options = ttlOptions(Math.max(1, this.#ttlMsOf(next)));
    const { succeeded } = await kv.compareAndSet(key, found.modRevision, JSON.stringify(next), options);
    return succeeded ? 'written' : 'overtaken';
  }

  #parse(value: Buffer): Session {
    return JSON.parse(value.toString()) as Session;
  }

  #ttlMsOf({ cookie }: Session): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs;
  }
}

/**
 * Reports the end of `work` to a callback in the style of Node.js. The callback runs outside the promise, so that what
 * it throws is an uncaught exception, as with any other session store. Without a callback, a failure is a process
 * warning: applications often call `request.session.destroy()` that way, and an outage must not end their process.
 */
export function toCallback<Result>(
  work: Promise<Result>,
  callback: (error: unknown, result?: Result) => void = warn,
): void {
  work.then(
    (result) => queueMicrotask(() => callback(null, result)),
    (error: unknown) => queueMicrotask(() => callback(error)),
  );
}

function warn(error: unknown): void {
  if (error === null) return;
  process.emitWarning(`the session store failed: ${(error as Error).message}`, { code: 'QUORATE_BACKGROUND' });
}
