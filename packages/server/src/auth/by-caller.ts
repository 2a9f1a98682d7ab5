/** Keeps one set of handlers for each active caller. The handlers reach the member only through that caller's UserDoor. */
import { type Caller, type ServedDoor, UserDoor } from '@quorate/replica';
import { memoryThere } from '@quorate/replica/starting';

/** Maximum number of callers whose handlers are cached. The budget does not count them, so a small heap has one for each MiB. */
const CALLERS_MAX = Math.min(1_000, memoryThere().heapBytes / 2 ** 20);

interface Entry<Handlers> {
  readonly caller: Caller;
  readonly handlers: Handlers;
}

export class ByCaller<Handlers> {
  readonly anonymous: Handlers;
  readonly #make: (caller: Caller) => Handlers;
  readonly #entries = new Map<string, Entry<Handlers>>();
  /** The result of the last lookup: consecutive calls usually come from the same caller. */
  #last: Entry<Handlers> | undefined;

  constructor(door: ServedDoor, make: (door: UserDoor) => Handlers) {
    this.anonymous = make(new UserDoor(door, undefined));
    this.#make = (caller) => make(new UserDoor(door, caller));
  }

  of(caller: Caller | undefined): Handlers {
    if (caller === undefined) return this.anonymous;
    if (this.#last === undefined || !isSame(this.#last.caller, caller)) this.#last = this.#entryOf(caller);
    return this.#last.handlers;
  }

  #entryOf(caller: Caller): Entry<Handlers> {
    const name = `${caller.revision} ${caller.passwordRevision} ${caller.tokenKey === undefined} ${caller.user}`;
    const known = this.#entries.get(name);
    if (known !== undefined && isSame(known.caller, caller)) return known;
    if (this.#entries.size >= CALLERS_MAX) {
      const [oldest = name] = this.#entries.keys();
      this.#entries.delete(oldest);
    }
    const entry = { caller, handlers: this.#make(caller) };
    this.#entries.set(name, entry);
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
