/**
 * Keeps one set of handlers for each active caller. The handlers reach the member only through that caller's UserDoor.
 */
import { type Caller, type ServedDoor, UserDoor } from '@quorate/member/serving';

interface CallerHandlers<Handlers> {
  readonly caller: Caller;
  readonly handlers: Handlers;
}

export class HandlersByCaller<Handlers> {
  readonly anonymous: Handlers;
  readonly #door: ServedDoor;
  readonly #createHandlers: (door: UserDoor) => Handlers;
  /**
   * Each caller's UserDoor, for as long as calls still use it. The budget charges a caller once, so no caller may get a
   * second set of handlers while its first is in use.
   */
  readonly #doors = new Map<string, WeakRef<UserDoor>>();
  readonly #entries = new WeakMap<UserDoor, CallerHandlers<Handlers>>();
  readonly #finalizer = new FinalizationRegistry<string>((name) => {
    if (this.#doors.get(name)?.deref() === undefined) this.#doors.delete(name);
  });
  /** The result of the last lookup: consecutive calls usually come from the same caller. */
  #last: CallerHandlers<Handlers> | undefined;

  constructor(door: ServedDoor, make: (door: UserDoor) => Handlers) {
    this.anonymous = make(new UserDoor(door, undefined));
    this.#door = door;
    this.#createHandlers = make;
  }

  of(caller: Caller | undefined): Handlers {
    if (caller === undefined) return this.anonymous;
    if (this.#last === undefined || !isSame(this.#last.caller, caller)) this.#last = this.#entryOf(caller);
    return this.#last.handlers;
  }

  #entryOf(caller: Caller): CallerHandlers<Handlers> {
    const name = `${caller.revision} ${caller.passwordRevision} ${caller.tokenKey === undefined} ${caller.user}`;
    const used = this.#doors.get(name)?.deref();
    const known = used && this.#entries.get(used);
    if (known !== undefined && isSame(known.caller, caller)) return known;
    const door = new UserDoor(this.#door, caller);
    const entry = { caller, handlers: this.#createHandlers(door) };
    this.#doors.set(name, new WeakRef(door));
    this.#entries.set(door, entry);
    this.#finalizer.register(door, name);
    return entry;
  }
}

function isSame(one: Caller, other: Caller): boolean {
  return (
    one.user === other.user &&
    one.revision === other.revision &&
    one.passwordRevision === other.passwordRevision &&
    one.tokenKey === other.tokenKey
  );
}
