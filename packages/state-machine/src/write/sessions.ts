/**
 * Client sessions: the sequence numbers and results of recent writes, so that a retried write is applied only once
 * (docs/internals/decisions/client-sessions.md).
 *
 * In a snapshot, numbers are varints and every list begins with its length:
 *
 *     date | forgotten | users, each:
 *       name | forgotten | sessions, longest idle first, each:
 *         id | since | used | lowest | results, each:
 *           number | result
 *
 * A put reports whether it has created its key. The responding member reads that from the key's create revision, so the
 * cached result needs no old value for it.
 */
import { VARINT_BYTES_MAX } from '@quorate/common/integers';
import { ByteWriter, FieldReader, StoreCodecError } from '../bytes/bytes.js';
import type { Platform } from '../model/platform.js';
import type { RequestId } from '../model/types.js';

/** Idle time after which a session expires. */
export const SESSION_IDLE_TIMEOUT_MS = 600_000;
/**
 * How far a session's start may be in the future. Evicting a later session would lock out the clients with correct
 * clocks.
 */
const FUTURE_START_MS_MAX = 60_000;
export const SESSIONS_BYTES_MAX: number = 8 * 1024 * 1024;
export const SESSION_BYTES_MAX: number = 2 * 1024 * 1024;
/** Heap bytes of a session and of a result, without the result's text. */
const SESSION_BYTES = 400;
const RESULT_BYTES = 100;

/** The encoding of a table that has never had a session. */
export const NO_SESSIONS: Uint8Array = Uint8Array.of(0, 0, 0);

export interface Session {
  readonly id: number;
  readonly sinceMs: number;
  readonly owner: UserSessions;
  usedMs: number;
  /** The lowest sequence number that is accepted. The results of lower numbers have been dropped. */
  lowest: number;
  /**
   * Cached results by sequence number, as cached-results.ts encodes them. A string, unlike a small array, pins no
   * larger buffer.
   */
  readonly results: Map<number, string>;
  bytes: number;
}

/**
 * The sessions of one user. Each user has an `evictedStartMs` of its own, so that a flood of sessions locks nobody else
 * out.
 */
interface UserSessions {
  readonly user: string;
  /** The latest start time of any evicted session. A new session must start later. */
  evictedStartMs: number;
  /** Sessions by id, longest idle first. */
  readonly sessions: Map<number, Session>;
  bytes: number;
}

export class Sessions {
  /** Like UserSessions.evictedStartMs, for the users who have been removed from the table. */
  #evictedStartMs = 0;
  readonly #byUser = new Map<string, UserSessions>();
  /** The wall-clock time of the last call to expire(). */
  dateMs = 0;
  bytes = 0;

  get count(): number {
    return [...this.#byUser.values()].reduce((sum, { sessions }) => sum + sessions.size, 0);
  }

  /** Returns a start time with which a new session of `user` is accepted. */
  newSessionStartMs(user: string, nowMs: number): number {
    return Math.max(nowMs, this.#evictedStartOf(user) + 1);
  }

  #evictedStartOf(user: string): number {
    return Math.max(this.#evictedStartMs, this.#byUser.get(user)?.evictedStartMs ?? 0);
  }

  /** Whether the write with this request id has been applied, and its result is still cached. */
  has(user: string, { session, sinceMs, number }: RequestId): boolean {
    const known = this.#byUser.get(user)?.sessions.get(session);
    return known?.sinceMs === sinceMs && known.results.has(number);
  }

  /**
   * Returns the request id's session, which is opened if it is new. Returns undefined if the write's result may have
   * been evicted.
   */
  getOrOpen(user: string, requestId: RequestId, nowMs: number): Session | undefined {
    const session = this.#byUser.get(user)?.sessions.get(requestId.session) ?? this.#open(user, requestId, nowMs);
    if (session?.sinceMs !== requestId.sinceMs || requestId.number < session.lowest) return undefined;
    if (session.usedMs !== nowMs) {
      session.usedMs = nowMs;
      session.owner.sessions.delete(session.id);
      session.owner.sessions.set(session.id, session);
    }
    this.#dropResultsBelow(session, requestId.lowest);
    return session;
  }

  #open(user: string, { session: id, sinceMs, lowest }: RequestId, nowMs: number): Session | undefined {
    if (sinceMs <= this.#evictedStartOf(user) || sinceMs > this.newSessionStartMs(user, nowMs) + FUTURE_START_MS_MAX) {
      return undefined;
    }
    return this.#add(this.#sessionsOf(user), { id, sinceMs, usedMs: nowMs, lowest });
  }

  #sessionsOf(user: string): UserSessions {
    const owner = this.#byUser.get(user) ?? { user, evictedStartMs: 0, sessions: new Map(), bytes: 0 };
    this.#byUser.set(user, owner);
    return owner;
  }

  #add(owner: UserSessions, { id, sinceMs, usedMs, lowest }: Omit<Session, 'owner' | 'results' | 'bytes'>): Session {
    const session = { id, sinceMs, owner, usedMs, lowest, results: new Map<number, string>(), bytes: 0 };
    owner.sessions.set(id, session);
    this.#addBytes(session, SESSION_BYTES);
    return session;
  }

  /** Records the result of a write for which getOrOpen() has just returned `session`. */
  cacheResult(session: Session, number: number, result: string): void {
    this.#set(session, number, result);
    while (session.bytes > SESSION_BYTES_MAX) this.#dropResultsBelow(session, first(session.results.keys()) + 1);
    while (this.bytes > SESSIONS_BYTES_MAX) this.#evict(first(this.#largestUser(session.owner).sessions.values()));
  }

  #set(session: Session, number: number, result: string): void {
    session.results.set(number, result);
    this.#addBytes(session, RESULT_BYTES + result.length);
  }

  /**
   * Returns the user whose sessions take the most memory. Usually the writing user has at least half, which saves the
   * search.
   */
  #largestUser(writer: UserSessions): UserSessions {
    if (2 * writer.bytes >= this.bytes) return writer;
    let heaviest = writer;
    for (const owner of this.#byUser.values()) if (owner.bytes > heaviest.bytes) heaviest = owner;
    return heaviest;
  }

  /** Drops the results below `lowest`. */
  #dropResultsBelow(session: Session, lowest: number): void {
    const { results, lowest: from } = session;
    if (lowest <= from) return;
    session.lowest = lowest;
    if (lowest - from <= results.size) for (let number = from; number < lowest; number++) this.#drop(session, number);
    else for (const number of results.keys()) if (number < lowest) this.#drop(session, number);
  }

  #drop(session: Session, number: number): void {
    const result = session.results.get(number);
    if (result === undefined) return;
    session.results.delete(number);
    this.#addBytes(session, -RESULT_BYTES - result.length);
  }

  #addBytes(session: Session, bytes: number): void {
    session.bytes += bytes;
    session.owner.bytes += bytes;
    this.bytes += bytes;
  }

  #evict(session: Session): void {
    const { owner } = session;
    owner.evictedStartMs = Math.max(owner.evictedStartMs, session.sinceMs);
    owner.sessions.delete(session.id);
    this.#addBytes(session, -session.bytes);
  }

  /**
   * Ends the idle sessions. Call this for each wall-clock entry in the log. A backward jump of the clock counts as
   * elapsed time.
   */
  expire(nowMs: number): void {
    this.dateMs = nowMs;
    for (const owner of this.#byUser.values()) {
      for (const session of owner.sessions.values()) {
        if (Math.abs(nowMs - session.usedMs) < SESSION_IDLE_TIMEOUT_MS) break;
        this.#evict(session);
      }
      if (owner.sessions.size === 0 && owner.evictedStartMs + SESSION_IDLE_TIMEOUT_MS <= nowMs) this.#removeUser(owner);
    }
  }

  /** Whether the session has not ended since getOrOpen() returned it. */
  isOpen(session: Session): boolean {
    return session.owner.sessions.get(session.id) === session;
  }

  endAllOf(user: string): void {
    for (const session of this.#byUser.get(user)?.sessions.values() ?? []) this.#evict(session);
  }

  /** Ends all sessions, under every user's name. */
  clear(): void {
    for (const owner of this.#byUser.values()) {
      this.endAllOf(owner.user);
      this.#removeUser(owner);
    }
  }

  #removeUser({ user, evictedStartMs }: UserSessions): void {
    this.#evictedStartMs = Math.max(this.#evictedStartMs, evictedStartMs);
    this.#byUser.delete(user);
  }

  encode(platform: Platform): Uint8Array {
    const owners = [...this.#byUser.values()];
    const namesBytes = owners.reduce((sum, { user }) => sum + user.length + 3 * VARINT_BYTES_MAX, 0);
    // `this.bytes` is a safe buffer size, because it exceeds the encoded size of every session and result.
    const writer = new ByteWriter(platform, 3 * VARINT_BYTES_MAX + namesBytes + this.bytes);

    writer.varint(this.dateMs);
    writer.varint(this.#evictedStartMs);
    writer.list(owners, ({ user, evictedStartMs, sessions }) => {
      writer.latin1(user);
      writer.varint(evictedStartMs);
      writer.list([...sessions.values()], ({ id, sinceMs, usedMs, lowest, results }) => {
        for (const field of [id, sinceMs, usedMs, lowest, results.size]) writer.varint(field);
        for (const [number, result] of results) {
          writer.varint(number);
          writer.latin1(result);
        }
      });
    });
    return writer.finish();
  }

  /** Throws a StoreCodecError unless the bytes are those of encode(). */
  static decode(platform: Platform, bytes: Uint8Array): Sessions {
    const table = new Sessions();
    const reader = new FieldReader(platform, bytes, 0, bytes.length);
    try {
      table.dateMs = reader.varint();
      table.#evictedStartMs = reader.varint();
      for (let owners = reader.varint(); owners > 0; owners--) table.#readUserSessions(reader);
      reader.finish();
    } catch (error) {
      // Do not let a StoreTruncatedError escape, because the snapshot reader would wait for more bytes.
      throw new StoreCodecError(`malformed session data: ${(error as Error).message}`);
    }
    return table;
  }

  #readUserSessions(reader: FieldReader): void {
    const user = reader.latin1();
    if (this.#byUser.has(user)) throw new Error('duplicate user');
    const owner = this.#sessionsOf(user);
    owner.evictedStartMs = reader.varint();

    for (let sessions = reader.varint(); sessions > 0; sessions--) {
      const fields = {
        id: reader.varint(),
        sinceMs: reader.varint(),
        usedMs: reader.varint(),
        lowest: reader.varint(),
      };
      if (owner.sessions.has(fields.id)) throw new Error('duplicate session');
      const session = this.#add(owner, fields);

      for (let results = reader.varint(); results > 0; results--) {
        const number = reader.varint();
        if (number < session.lowest || session.results.has(number)) {
          throw new Error(`duplicate or stale result for request ${number}`);
        }
        this.#set(session, number, reader.latin1());
      }
      if (this.bytes > SESSIONS_BYTES_MAX) throw new Error('sessions exceed the size limit');
    }
  }
}

function first<Item>(items: Iterator<Item>): Item {
  return items.next().value as Item;
}
