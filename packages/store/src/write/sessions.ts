/**
 * Client sessions: the sequence numbers and results of recent writes, so that a retried write is applied only once
 * (docs/internals/decisions/0041-client-sessions.md).
 *
 * In a snapshot, numbers are varints and every list begins with its length:
 *
 *     date | forgotten | users, each: name | forgotten | sessions, longest idle first, each: id | since | used | lowest | results, each:
 *     number | result
 */
import { VARINT_BYTES_MAX } from '@quorate/common/integers';
import { ByteWriter, FieldReader, StoreCodecError } from '../bytes/bytes.js';
import type { Platform } from '../model/platform.js';
import type { Ticket } from '../model/types.js';

/** Idle time after which a session expires. */
export const SESSION_MS = 600_000;
/** How far a session's start may be in the future. Evicting a later session would lock out the clients with correct clocks. */
const AHEAD_MS_MAX = 60_000;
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
  readonly owner: Owner;
  usedMs: number;
  /** The lowest sequence number that is accepted. The results of lower numbers have been dropped. */
  lowest: number;
  /** Cached results by sequence number, as cached-results.ts encodes them. A string, unlike a small array, pins no larger buffer. */
  readonly results: Map<number, string>;
  bytes: number;
}

/** The sessions of one user. Each user has an `evictedStartMs` of its own, so that a flood of sessions locks nobody else out. */
interface Owner {
  readonly user: string;
  /** The latest start time of any evicted session. A new session must start later. */
  forgottenMs: number;
  /** Sessions by id, longest idle first. */
  readonly sessions: Map<number, Session>;
  bytes: number;
}

export class Sessions {
  /** Like UserSessions.evictedStartMs, for the users who have been removed from the table. */
  #forgottenMs = 0;
  readonly #owners = new Map<string, Owner>();
  /** The wall-clock time of the last call to expire(). */
  dateMs = 0;
  bytes = 0;

  get count(): number {
    return [...this.#owners.values()].reduce((sum, { sessions }) => sum + sessions.size, 0);
  }

  /** Returns a start time with which a new session of `user` is accepted. */
  openingMs(user: string, nowMs: number): number {
    return Math.max(nowMs, this.#forgottenOf(user) + 1);
  }

  #forgottenOf(user: string): number {
    return Math.max(this.#forgottenMs, this.#owners.get(user)?.forgottenMs ?? 0);
  }

  /** Whether the write with this request id has been applied, and its result is still cached. */
  has(user: string, { session, sinceMs, number }: Ticket): boolean {
    const known = this.#owners.get(user)?.sessions.get(session);
    return known?.sinceMs === sinceMs && known.results.has(number);
  }

  /** Returns the request id's session, which is opened if it is new. Returns undefined if the write's result may have been evicted. */
  enter(user: string, ticket: Ticket, nowMs: number): Session | undefined {
    const session = this.#owners.get(user)?.sessions.get(ticket.session) ?? this.#open(user, ticket, nowMs);
    if (session?.sinceMs !== ticket.sinceMs || ticket.number < session.lowest) return undefined;
    if (session.usedMs !== nowMs) {
      session.usedMs = nowMs;
      session.owner.sessions.delete(session.id);
      session.owner.sessions.set(session.id, session);
    }
    this.#raise(session, ticket.lowest);
    return session;
  }

  #open(user: string, { session: id, sinceMs, lowest }: Ticket, nowMs: number): Session | undefined {
    if (sinceMs <= this.#forgottenOf(user) || sinceMs > this.openingMs(user, nowMs) + AHEAD_MS_MAX) return undefined;
    return this.#add(this.#ownerOf(user), { id, sinceMs, usedMs: nowMs, lowest });
  }

  #ownerOf(user: string): Owner {
    const owner = this.#owners.get(user) ?? { user, forgottenMs: 0, sessions: new Map(), bytes: 0 };
    this.#owners.set(user, owner);
    return owner;
  }

  #add(owner: Owner, { id, sinceMs, usedMs, lowest }: Omit<Session, 'owner' | 'results' | 'bytes'>): Session {
    const session = { id, sinceMs, owner, usedMs, lowest, results: new Map<number, string>(), bytes: 0 };
    owner.sessions.set(id, session);
    this.#charge(session, SESSION_BYTES);
    return session;
  }

  /** Records the result of a write for which getOrOpen() has just returned `session`. */
  keep(session: Session, number: number, result: string): void {
    this.#set(session, number, result);
    while (session.bytes > SESSION_BYTES_MAX) this.#raise(session, first(session.results.keys()) + 1);
    while (this.bytes > SESSIONS_BYTES_MAX) this.#forget(first(this.#heaviest(session.owner).sessions.values()));
  }

  #set(session: Session, number: number, result: string): void {
    session.results.set(number, result);
    this.#charge(session, RESULT_BYTES + result.length);
  }

  /** Returns the user whose sessions take the most memory. Usually the writing user has at least half, which saves the search. */
  #heaviest(writer: Owner): Owner {
    if (2 * writer.bytes >= this.bytes) return writer;
    let heaviest = writer;
    for (const owner of this.#owners.values()) if (owner.bytes > heaviest.bytes) heaviest = owner;
    return heaviest;
  }

  /** Drops the results below `lowest`. */
  #raise(session: Session, lowest: number): void {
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
    this.#charge(session, -RESULT_BYTES - result.length);
  }

  #charge(session: Session, bytes: number): void {
    session.bytes += bytes;
    session.owner.bytes += bytes;
    this.bytes += bytes;
  }

  #forget(session: Session): void {
    const { owner } = session;
    owner.forgottenMs = Math.max(owner.forgottenMs, session.sinceMs);
    owner.sessions.delete(session.id);
    this.#charge(session, -session.bytes);
  }

  /** Ends the idle sessions. Call this for each wall-clock entry in the log. A backward jump of the clock counts as elapsed time. */
  expire(nowMs: number): void {
    this.dateMs = nowMs;
    for (const owner of this.#owners.values()) {
      for (const session of owner.sessions.values()) {
        if (Math.abs(nowMs - session.usedMs) < SESSION_MS) break;
        this.#forget(session);
      }
      if (owner.sessions.size === 0 && owner.forgottenMs + SESSION_MS <= nowMs) this.#leave(owner);
    }
  }

  /** Whether the session has not ended since getOrOpen() returned it. */
  isOpen(session: Session): boolean {
    return session.owner.sessions.get(session.id) === session;
  }

  endAllOf(user: string): void {
    for (const session of this.#owners.get(user)?.sessions.values() ?? []) this.#forget(session);
  }

  /** Ends all sessions, under every user's name. */
  clear(): void {
    for (const owner of this.#owners.values()) {
      this.endAllOf(owner.user);
      this.#leave(owner);
    }
  }

  #leave({ user, forgottenMs }: Owner): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, forgottenMs);
    this.#owners.delete(user);
  }

  encode(platform: Platform): Uint8Array {
    const owners = [...this.#owners.values()];
    const namesBytes = owners.reduce((sum, { user }) => sum + user.length + 3 * VARINT_BYTES_MAX, 0);
    // `this.bytes` is a safe buffer size, because it exceeds the encoded size of every session and result.
    const writer = new ByteWriter(platform, 3 * VARINT_BYTES_MAX + namesBytes + this.bytes);
    writer.varint(this.dateMs);
    writer.varint(this.#forgottenMs);
    writer.list(owners, ({ user, forgottenMs, sessions }) => {
      writer.latin1(user);
      writer.varint(forgottenMs);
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
      table.#forgottenMs = reader.varint();
      for (let owners = reader.varint(); owners > 0; owners--) table.#readOwner(reader);
      reader.finish();
    } catch (error) {
      // Do not let a StoreTruncatedError escape, because the snapshot reader would wait for more bytes.
      throw new StoreCodecError(`the sessions are malformed: ${(error as Error).message}`);
    }
    return table;
  }

  #readOwner(reader: FieldReader): void {
    const user = reader.latin1();
    if (this.#owners.has(user)) throw new Error('a user is there twice');
    const owner = this.#ownerOf(user);
    owner.forgottenMs = reader.varint();
    for (let sessions = reader.varint(); sessions > 0; sessions--) {
      const fields = {
        id: reader.varint(),
        sinceMs: reader.varint(),
        usedMs: reader.varint(),
        lowest: reader.varint(),
      };
      if (owner.sessions.has(fields.id)) throw new Error('a session is there twice');
      const session = this.#add(owner, fields);
      for (let results = reader.varint(); results > 0; results--) {
        const number = reader.varint();
        if (number < session.lowest || session.results.has(number)) throw new Error(`a result of number ${number}`);
        this.#set(session, number, reader.latin1());
      }
      if (this.bytes > SESSIONS_BYTES_MAX) throw new Error('they are too large');
    }
  }
}

function first<Item>(items: Iterator<Item>): Item {
  return items.next().value as Item;
}
