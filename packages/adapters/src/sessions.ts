/**
 * Web sessions as JSON, one key each. A key expires with its session's cookie.
 *
 * A request that only extends a session renews the key's lease, if that lease follows real time. The stored
 * `cookie.expires` then falls behind, so a read near that expiry asks the lease. Once half of the stored time is over,
 * the session is written again, so the reads of an active session never need to ask.
 */
import { op, type PutSettings, type Store, type TimeToLive, when } from '@quorate/api';
import { checks, type OptionChecks } from '@quorate/store/arguments';
import { BasicStore } from '@quorate/store/internal';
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

/** The facts about a stored session that decide whether a renewal of its lease can replace a write. */
interface Renewable {
  readonly lease: bigint;
  readonly storedExpires: StoredSession['cookie']['expires'];
  /** The result of withoutExpiry() for the stored cookie. */
  readonly cookie: string;
}

type Change<Session> = (stored: Session) => Session | undefined;

const OPTIONS: OptionChecks<SessionStoreOptions> = { ...ADAPTER_CHECKS, ttlMs: checks.ttlMs(1) };
const DAY_MS = 86_400_000;
/** Milliseconds by which a lease must outlast the stored cookie to count as renewed. A write takes some time. */
const RENEWED_MS_MIN = 1_000;
/** Milliseconds before the stored expiry from which a read asks the lease. A request may save what it has read. */
const NEAR_EXPIRY_MS = 60_000;
/** Milliseconds for which no unknown lease is looked up, after one could not be renewed. At etcd, none can. */
const LOOKUP_PAUSE_MS = 60_000;
const KNOWN_LEASES_MAX = 100_000;

export class WebSessions<Session extends StoredSession> {
  readonly keys: PrefixedStore;
  /** The sessions that get() has returned, so that touch() need not read them again. */
  readonly loaded: WeakMap<object, Renewable> = new WeakMap();
  readonly #ttlMs: number;
  /** The lease of each value that was read. Concurrent reads share a value. */
  readonly #leases = new WeakMap<object, bigint>();
  /** The full seconds of leases that follow real time. */
  readonly #knownLeases = new Map<bigint, number>();
  #noLookupUntilMs = -Infinity;

  constructor(
    store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
    options: SessionStoreOptions | undefined,
  ) {
    const { prefix = 'sessions/', ttlMs = DAY_MS } = checks.optionsOf('SessionStore', options, OPTIONS);
    this.keys = new PrefixedStore(store, prefix);
    this.#ttlMs = ttlMs;
  }

  async get(id: string): Promise<Session | null> {
    const read = async (): Promise<Buffer | undefined> => {
      const found = await (await this.keys.store).kv.get(this.keys.prefix + id);
      if (found !== undefined) this.#leases.set(found.value, found.lease);
      return found?.value;
    };
    const value = await (this.keys.order.readAfterWrites(id, read) ?? read());
    if (value === undefined) return null;
    const session = JSON.parse(value.toString()) as Session;
    await this.#restore(session, typeof value === 'string' ? undefined : this.#leases.get(value));
    return session;
  }

  async set(id: string, session: Session): Promise<void> {
    // A retry may come seconds later, so it creates no session: the user may have logged out meanwhile.
    const repeat = async (store: Store): Promise<Created> => {
      for (;;) {
        const outcome = await this.#tryUpdate(store, id, () => session);
        if (outcome === 'declined') throw new Error('the session does not exist');
        // Retry after a conflict: the other write may be a touch() with a new cookie, which stores the old data.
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
    const keepsLease = hasExpiry(session, this.loaded.get(session)?.storedExpires);
    if (!keepsLease) this.loaded.delete(session);
    if (!keepsLease && ttlMs <= 0) return void (await this.keys.delete(id));
    const settings: PutSettings = keepsLease ? { keepLease: true } : ttlOptions(ttlMs);
    const put = op.put(key, JSON.stringify(session), settings);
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
   * Extends a session. If more of the cookie has changed than its expiry, the stored cookie is replaced. One attempt is
   * enough: a request that has written the session meanwhile has also prolonged it, and a browser's parallel requests
   * would otherwise retry against each other.
   */
  async touch(id: string, session: Session): Promise<void> {
    const { cookie } = session;
    const loaded = this.loaded.get(session);
    const extend = async (store: Store): Promise<boolean> =>
      (loaded?.cookie === withoutExpiry(cookie) && (await this.#renew(store, loaded, session))) ||
      (await this.#tryUpdate(store, id, (stored) => ({ ...stored, cookie }))) === 'written';
    const send = (): Promise<boolean> => this.keys.write(extend);
    await this.keys.order.write(id, { extent: EXTENT.expiry, send });
  }

  async all(): Promise<Record<string, Session>> {
    const all: { readonly id: string; readonly session: Session; readonly lease: bigint }[] = [];
    await this.keys.order.settled();
    for await (const { key, value, lease } of (await this.keys.store).kv.scan({ prefix: this.keys.prefix })) {
      try {
        const session = JSON.parse(value.toString()) as Session;
        all.push({ id: key.toString().slice(this.keys.prefix.length), session, lease });
      } catch {
        // The key is not named, because a session's id is a secret.
        warn(new Error(`a key under ${this.keys.prefix} does not contain JSON and was omitted from the list`));
      }
    }
    await Promise.all(all.map(({ session, lease }) => this.#restore(session, lease)));
    return Object.fromEntries(all.map(({ id, session }) => [id, session]));
  }

  async count(): Promise<number> {
    await this.keys.order.settled();
    return (await (await this.keys.store).kv.range({ prefix: this.keys.prefix, countOnly: true })).count;
  }

  /** Notes a session's lease. If the stored expiry is near, gives the cookie the expiry of the latest renewal. */
  async #restore(session: Session, lease: bigint = 0n): Promise<void> {
    const cookie = (session as Partial<StoredSession> | null)?.cookie;
    if (lease === 0n || !cookie) return;
    this.loaded.set(session, { lease, storedExpires: cookie.expires, cookie: withoutExpiry(cookie) });

    const lifetimeMs = (cookie as { readonly originalMaxAge?: number | null }).originalMaxAge ?? Infinity;
    if (!cookie.expires || this.#ttlMsOf(session) > Math.min(NEAR_EXPIRY_MS, lifetimeMs / 2)) return;
    const askedAtMs = Date.now();
    const { ofKey, remainingSeconds } = await timeOf(await this.keys.store, lease);
    const endMs = askedAtMs + 1_000 * remainingSeconds;
    if (ofKey && endMs > new Date(cookie.expires).getTime() + RENEWED_MS_MIN) {
      Object.assign(cookie, { expires: new Date(endMs).toISOString() });
    }
  }

  /**
   * Renews a lease if its full time is what the session needs, and resolves with whether it did. A renewal creates no
   * key, so it cannot undo a logout.
   */
  async #renew(store: Store, { lease, storedExpires }: Omit<Renewable, 'cookie'>, next: Session): Promise<boolean> {
    const ttlMs = this.#ttlMsOf(next);
    if (lease === 0n || this.#ttlMsOf({ cookie: { expires: storedExpires } }) <= ttlMs / 2) return false;

    if (!this.#knownLeases.has(lease) && store.clock.nowMs() >= this.#noLookupUntilMs) {
      const { ofKey, grantedSeconds } = await timeOf(store, lease);
      if (this.#knownLeases.size >= KNOWN_LEASES_MAX) this.#knownLeases.clear();
      if (ofKey) this.#knownLeases.set(lease, grantedSeconds);
      else if (grantedSeconds > 0) this.#noLookupUntilMs = store.clock.nowMs() + LOOKUP_PAUSE_MS;
    }
    // A write keeps such a lease and may change its time, so the renewal's response is checked too.
    const seconds = Math.ceil(ttlMs / 1_000);
    return this.#knownLeases.get(lease) === seconds && (await store.leases.keepAliveOnce(lease)) === seconds;
  }

  async #tryUpdate(store: Store, id: string, change: Change<Session>): Promise<'written' | 'declined' | 'overtaken'> {
    const { kv } = store;
    const key = this.keys.prefix + id;
    const found = await kv.get(key);
    const stored = found && (JSON.parse(found.value.toString()) as Session);
    const next = stored && change(stored);
    if (found === undefined || !stored || next === undefined) return 'declined';
    const renewable = { lease: found.lease, storedExpires: stored.cookie?.expires };
    if (differsOnlyInExpiry(stored, next) && (await this.#renew(store, renewable, next))) return 'written';

    const keepsLease = found.lease !== 0n && hasExpiry(next, stored.cookie?.expires);
    const ttlMs = Math.max(1, this.#ttlMsOf(next));
    if (!keepsLease && this.#knownLeases.has(found.lease)) this.#knownLeases.set(found.lease, Math.ceil(ttlMs / 1_000));
    const options = keepsLease ? { keepLease: true } : ttlOptions(ttlMs);
    const { succeeded } = await kv.compareAndSet(key, found.modRevision, JSON.stringify(next), options);
    return succeeded ? 'written' : 'overtaken';
  }

  #ttlMsOf({ cookie }: StoredSession): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs;
  }
}

/**
 * Returns a lease's time, which counts only with `ofKey`. Any other lease stands still in an outage, and etcd starts it
 * again after an election, which would look like a renewal.
 */
function timeOf(store: Store, lease: bigint): Promise<TimeToLive> {
  return BasicStore.backendOf(store).leases.timeToLive(lease, { keys: false, ofKey: true });
}

/**
 * Whether a session still has the expiry with which it was stored. A program that loads and saves a session outside a
 * request leaves that expiry as it is. The write must then keep the lease, which a renewal may have extended.
 */
function hasExpiry({ cookie }: StoredSession, stored: Renewable['storedExpires']): boolean {
  return new Date(cookie?.expires ?? NaN).getTime() === new Date(stored ?? NaN).getTime();
}

/** Returns a cookie's JSON without the fields that every request changes. @fastify/session has the second. */
function withoutExpiry(cookie: unknown): string {
  return JSON.stringify(cookie, (name, value: unknown) =>
    name === 'expires' || name === 'originalExpires' ? undefined : value,
  );
}

function differsOnlyInExpiry(stored: StoredSession, next: StoredSession): boolean {
  // The round trip applies a session's own toJSON(), as the write would.
  const [before, after] = [stored, JSON.parse(JSON.stringify(next)) as StoredSession].map((session) =>
    JSON.stringify({ ...session, cookie: withoutExpiry(session.cookie) }),
  );
  return before === after;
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
