/** Broadcasts to the clients of Socket.IO servers from a process that has no server. */
import type { Operation } from '@quorate/api';
import { type Check, checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { type BroadcastFlags, MessageType } from 'socket.io-adapter';
import type { PrefixedStore } from '../prefixed-store.js';
import { delayClose } from '../waiting-calls.js';
import { encode, type MessageData, NO_PEER, type ServerMessage } from './messages.js';
import { channelOf } from './relay.js';

/** The type of an event's packet in Socket.IO's protocol. */
const EVENT_PACKET = 2;
/** A room that nobody joins. To Socket.IO, an empty list of rooms means all clients. */
const EMPTY_ROOM = '\0nobody';

// A number names a room or an event at Socket.IO's server too, although its types allow only strings.
const isName = (value: unknown): boolean => typeof value === 'string' || Number.isFinite(value);
const checkRoom = checks.kind<string>('a string', isName);
const eventOtherThan = (...reserved: string[]): Check<string> =>
  checks.kind(
    `a string other than the reserved names ${reserved.join(', ')}`,
    (value) => isName(value) && !reserved.includes(value as string),
  );
const checkEvent = eventOtherThan(
  'connect',
  'connect_error',
  'disconnect',
  'disconnecting',
  'newListener',
  'removeListener',
);
const checkServerEvent = eventOtherThan('connect', 'connection', 'new_namespace');
const checkValue = checks.kind<unknown>(
  'a value that JSON can hold: an emitter gets no acknowledgements, so it takes no callback',
  (value) => typeof value !== 'function',
);

/** Events of any name, with any arguments. */
export type AnyEvents = Record<string, (...values: unknown[]) => void>;
/** The arguments of an event. A callback's type is `never`, because an emitter gets no acknowledgements. */
type ValuesOf<Listener> =
  NonNullable<Listener> extends (...values: infer Values extends unknown[]) => unknown
    ? { [At in keyof Values]: Exclude<Values[At], (...values: never) => unknown> }
    : never;

/** Sends events to the selected clients. `Events` is the type that Socket.IO calls `ServerToClientEvents`. */
export interface SocketEmitter<Events = AnyEvents> {
  /** Selects a namespace, and keeps the rooms, exclusions and flags of earlier calls. The default is `/`. */
  of<NamespaceEvents = Events>(namespace: string): SocketEmitter<NamespaceEvents>;
  /** Selects the clients in any of these rooms, and in those of earlier calls. An empty list adds nobody. */
  to(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Another name of `to()`. */
  in(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Leaves out the clients in these rooms. */
  except(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Lets a server drop the event for a client that is not ready to receive it. */
  readonly volatile: SocketEmitter<Events>;
  /** Sets whether a server that has compression enabled compresses the event for its clients. */
  compress(compress: boolean): SocketEmitter<Events>;
  /** Resolves when the broadcast is committed, and fails like `publish()` of a channel. */
  emit<Name extends keyof Events & string>(event: Name, ...values: ValuesOf<Events[Name]>): Promise<void>;
  /** Returns an operation that broadcasts the event if its transaction or its job's completion commits. */
  prepare<Name extends keyof Events & string>(event: Name, ...values: ValuesOf<Events[Name]>): Promise<Operation>;
  /** Makes the selected clients join these rooms. Resolves when the request is committed, before the servers act. */
  socketsJoin(rooms: string | readonly string[]): Promise<void>;
  /** Makes the selected clients leave these rooms. Resolves like `socketsJoin()`. */
  socketsLeave(rooms: string | readonly string[]): Promise<void>;
  /** Disconnects the selected clients from the namespace, and with `close` also ends their connections. */
  disconnectSockets(close?: boolean): Promise<void>;
  /** Sends an event to the namespace's listeners at all servers. Rejects after `to()`, `in()` or `except()`. */
  serverSideEmit(event: string, ...values: unknown[]): Promise<void>;
}

export function emitterOf<Events>(
  source: PrefixedStore,
  nsp: string,
  opts: NonNullable<MessageData['opts']> = { rooms: [], except: [], flags: {} },
): SocketEmitter<Events> {
  const to = (given: string | readonly string[]): SocketEmitter<Events> => {
    const all = [...opts.rooms, ...listOf(given)];
    return emitterOf(source, nsp, { ...opts, rooms: all.length === 0 ? [EMPTY_ROOM] : all });
  };
  const withFlags = (flags: BroadcastFlags): SocketEmitter<Events> =>
    emitterOf(source, nsp, { ...opts, flags: { ...opts.flags, ...flags } });

  const textOf = (type: MessageType, data: MessageData): string =>
    encode({ type, nsp, uid: NO_PEER, data } satisfies ServerMessage);
  const broadcastOf = (event: unknown, values: readonly unknown[]): string => {
    const data = [checkEvent('event', event), ...argumentsOf(values)];
    return textOf(MessageType.BROADCAST, { packet: { type: EVENT_PACKET, data }, opts });
  };

  const emitter: SocketEmitter<Events> = {
    of: (name) => emitterOf(source, checks.text('namespace', name).startsWith('/') ? name : `/${name}`, opts),
    to,
    in: to,
    except: (given) => emitterOf(source, nsp, { ...opts, except: [...opts.except, ...listOf(given)] }),
    get volatile() {
      return withFlags({ volatile: true });
    },
    compress: (compress) => withFlags({ compress: checks.flag('compress', compress) }),

    emit: async (event, ...values) => await publish(source, broadcastOf(event, values)),
    async prepare(event, ...values) {
      const text = broadcastOf(event, values);
      return await channelOf(await source.store, source.prefix).prepare(text);
    },

    socketsJoin: async (rooms) =>
      await publish(source, textOf(MessageType.SOCKETS_JOIN, { opts, rooms: listOf(rooms) })),
    socketsLeave: async (rooms) =>
      await publish(source, textOf(MessageType.SOCKETS_LEAVE, { opts, rooms: listOf(rooms) })),
    async disconnectSockets(close = false) {
      await publish(source, textOf(MessageType.DISCONNECT_SOCKETS, { opts, close: checks.flag('close', close) }));
    },
    async serverSideEmit(event, ...values) {
      if (opts.rooms.length + opts.except.length > 0) {
        throw invalid('serverSideEmit() reaches all servers, so it cannot follow to(), in() or except()');
      }
      const packet = [checkServerEvent('event', event), ...argumentsOf(values)];
      await publish(source, textOf(MessageType.SERVER_SIDE_EMIT, { packet }));
    },
  };
  // Each read of `volatile` makes a new emitter, so a logger or a deep copy that enumerated it would never end.
  return Object.defineProperty(emitter, 'volatile', { enumerable: false });
}

/** Makes close() wait too, because a store that a function returns gets the message only after close() has begun. */
async function publish({ store, prefix }: PrefixedStore, text: string): Promise<void> {
  let onEnded: (() => void) | undefined;
  const ended = new Promise<void>((resolve) => (onEnded = resolve));
  delayClose(store, ended, () => ended);

  try {
    await channelOf(await store, prefix).publish(text);
  } finally {
    onEnded?.();
  }
}

function argumentsOf(values: readonly unknown[]): unknown[] {
  return values.map((value) => checkValue('an argument', value));
}

function listOf(rooms: string | readonly string[]): string[] {
  return [rooms].flat().map((room) => checkRoom('room', room));
}
