/**
 * Wraps `member.door`, the callback API for protocol servers, to validate arguments and to copy the bytes passed in and
 * out.
 *
 * A method reports invalid arguments to its callback. If the method has no callback, it throws instead.
 */

import { messageOf } from '@quorate/api/common';
import { COMMAND_BYTES_MAX, commandTooLarge, type Failure, failure, type Result } from '@quorate/core';
import { nodePlatform } from '@quorate/io/node';
import {
  type Command,
  ConvertedEvents,
  decodeCommand,
  type ErrorResponse,
  EVERY_KEY_FROM,
  type Response,
  type StoreHash,
  type WatchEvent,
  type Watcher,
  type WatchOptions,
  type WatchSink,
} from '@quorate/store';
import {
  type Consistency,
  type DoorHeader,
  type MemberDoor,
  type PutWaiter,
  QuorateError,
  type StateSnapshot,
  type StoreReader,
  type StoreRights,
} from '../interface/api.js';
import { ForwardingDoor } from '../interface/forwarding-door.js';
import { commandOf, KEY_RANGE_CHECKS, optionalFlag } from './commands.js';
import { copyOfEvent, copyOfResponse } from './copies.js';
import { anyInteger, checks, invalidArgument } from './kinds.js';
import { CheckedStoreReader } from './store-reader.js';

const checkCallback = checks.callback<(result: Result<never>) => void>();
const checkListener = checks.callback<(...args: never[]) => void>();
const consistencyOf = checks.oneOf<Consistency>('linearizable', 'serializable');

const watchOptions = checks.record<WatchOptions>({
  ...KEY_RANGE_CHECKS,
  startRevision: checks.integer(0),
  previous: optionalFlag,
  noPut: optionalFlag,
  noDelete: optionalFlag,
  holdersMax: checks.optional(checks.integer(0)),
});

export class CheckedDoor extends ForwardingDoor implements MemberDoor {
  readonly header: DoorHeader;
  /** The door through which the member's own process calls, with every permission. */
  readonly #door: MemberDoor;
  /** The unwrapped door, which adds no user name to a command. */
  readonly #direct: MemberDoor;
  readonly #store: StoreReader;
  /**
   * Cache of the last batch of watch events that was copied out of the store's memory. Watchers of the same range
   * receive the same batch one after another, so one copy serves them all.
   */
  #copied: { readonly from: readonly WatchEvent[]; readonly events: readonly WatchEvent[] } | undefined;
  readonly #copies = new ConvertedEvents(copyOfEvent);

  constructor(door: MemberDoor, direct: MemberDoor) {
    super(() => door);
    this.#door = door;
    this.#direct = direct;
    this.header = Object.freeze(door.header);
    this.#store = new CheckedStoreReader(() => door.store());
  }

  static direct(door: MemberDoor): MemberDoor {
    return #direct in door ? door.#direct : door;
  }

  execute(command: Command, respond: (result: Result<Response>) => void): void {
    checkCallback('done', respond);
    const checked = tryCheck(() => commandOf(command));
    if (checked.ok) this.#door.execute(checked.value, (result) => respond(copyOfResult(result)));
    else respond(checked);
  }

  put(command: Uint8Array, waiter: PutWaiter): void {
    const { put, done: respond } = (waiter ?? {}) as Partial<PutWaiter>;
    if (typeof put !== 'function') throw checks.invalidValue('waiter.put', put, 'a function');
    if (typeof respond !== 'function') throw checks.invalidValue('waiter.done', respond, 'a function');
    const checked = encodedCommand(command);
    if (!checked.ok) {
      waiter.done(checked);
      return;
    }
    const { bytes, hasAuthor } = checked.value;
    (hasAuthor ? this.#direct : this.#door).put(bytes, {
      put: (revision) => waiter.put(revision),
      done: (result) => waiter.done(copyOfResult(result)),
    });
  }

  read(consistency: Consistency, respond: (result: Result<undefined>) => void): void {
    checkCallback('done', respond);
    const checked = tryCheck(() => consistencyOf('consistency', consistency));
    if (checked.ok) this.#door.read(checked.value, respond);
    else respond(checked);
  }

  store(): StoreReader {
    return this.#store;
  }

  rights(): StoreRights {
    return this.#door.rights();
  }

  watch(options: WatchOptions, sink: WatchSink): Watcher {
    const range = watchOptions('', options);
    const { events, compacted, isFull, caughtUp, prepare } = (sink ?? {}) as Partial<WatchSink>;
    if (typeof events !== 'function') throw checks.invalidValue('sink.events', events, 'a function');
    if (typeof compacted !== 'function') throw checks.invalidValue('sink.compacted', compacted, 'a function');
    if (isFull !== undefined && typeof isFull !== 'function') {
      throw checks.invalidValue('sink.isFull', isFull, 'a function');
    }
    if (caughtUp !== undefined && typeof caughtUp !== 'function') {
      throw checks.invalidValue('sink.caughtUp', caughtUp, 'a function');
    }
    if (prepare !== undefined && typeof prepare !== 'function') {
      throw checks.invalidValue('sink.prepare', prepare, 'a function');
    }

    const { key, rangeEnd } = range;
    if (rangeEnd !== undefined && rangeEnd !== EVERY_KEY_FROM && rangeEnd <= key) {
      throw invalidArgument('the range is empty: "rangeEnd" must be greater than "key"');
    }
    if (!this.#door.canWatch) {
      throw new QuorateError('busy', 'rejected', 'this member has reached its limit of watchers');
    }

    return this.#door.watch(range, {
      events: (found, revision) => sink.events(this.#copiesOf(found), revision),
      // A sink with isFull() but without prepare() expects events() to follow isFull() synchronously.
      ...(isFull !== undefined && prepare === undefined
        ? {}
        : { prepare: (found) => this.#copies.prepare(found) || sink.prepare?.(this.#copiesOf(found)) === true }),
      compacted: (revision) => sink.compacted(revision),
      ...(isFull === undefined ? {} : { isFull: (isRetry) => sink.isFull?.(isRetry) === true }),
      ...(caughtUp === undefined ? {} : { caughtUp: (revision) => sink.caughtUp?.(revision) }),
    });
  }

  hash(revision: number, respond: (result: Result<StoreHash | ErrorResponse>) => void): void {
    checkCallback('done', respond);
    const checked = tryCheck(() => anyInteger('revision', revision));
    if (checked.ok) this.#door.hash(checked.value, respond);
    else respond(checked);
  }

  onLeaderChange(listener: (leaderId: number) => void): () => void {
    checkListener('listener', listener);
    return this.#door.onLeaderChange(listener);
  }

  onStop(listener: () => void): () => void {
    checkListener('listener', listener);
    return this.#door.onStop(listener);
  }

  snapshot(): StateSnapshot {
    return this.#door.snapshot();
  }

  #copiesOf(from: readonly WatchEvent[]): readonly WatchEvent[] {
    if (this.#copied?.from !== from) this.#copied = { from, events: Object.freeze(this.#copies.of(from)) };
    return this.#copied.events;
  }
}

/**
 * Returns a version of the callback API `member.door` that neither validates arguments nor copies bytes. It is meant
 * for servers that need the lowest latency.
 *
 * The caller must pass arguments of the right types, and must not modify the bytes afterwards. Responses point into the
 * store's memory and must not be modified or retained.
 */
export function directDoor(door: MemberDoor): MemberDoor {
  return CheckedDoor.direct(door);
}

/**
 * Validates an encoded command and returns a copy. The log keeps the bytes, so the caller must not be able to modify
 * them.
 */
function encodedCommand(given: Uint8Array): Result<{ readonly bytes: Uint8Array; readonly hasAuthor: boolean }> {
  const bytes = tryCheck(() => checks.uint8Array('command', given));
  if (!bytes.ok) return bytes;
  if (given.length > COMMAND_BYTES_MAX) return commandTooLarge(given.length, COMMAND_BYTES_MAX);
  return tryCheck(() => {
    const command = new Uint8Array(given);
    try {
      return { bytes: command, hasAuthor: decodeCommand(nodePlatform, command).author !== undefined };
    } catch (error) {
      throw invalidArgument('invalid command: expected bytes produced by encodeCommand()', error);
    }
  });
}

function copyOfResult(result: Result<Response>): Result<Response> {
  return result.ok ? { ok: true, value: copyOfResponse(result.value) } : result;
}

/** Runs a validator and converts its exception to a failure that can be passed to a callback. */
function tryCheck<T>(check: () => T): Result<T> {
  try {
    return { ok: true, value: check() };
  } catch (error) {
    return refusal(error);
  }
}

function refusal(error: unknown): Failure {
  return failure('invalid-argument', 'invalid', messageOf(error));
}
