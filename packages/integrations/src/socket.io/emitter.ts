/** Broadcasts to the clients of Socket.IO servers from a process that has no server. */
import type { Operation } from '@quorate/api';
import { checks } from '@quorate/api/arguments';
import { MessageType } from 'socket.io-adapter';
import type { PrefixedStore } from '../prefixed-store.js';
import { encode, NO_PEER, type ServerMessage } from './messages.js';
import { channelOf } from './relay.js';

/** The type of an event's packet in Socket.IO's protocol. */
const EVENT_PACKET = 2;
const RESERVED = ['connect', 'connect_error', 'disconnect', 'disconnecting', 'newListener', 'removeListener'];
/** A room that nobody joins. To Socket.IO, an empty list of rooms means all clients. */
const EMPTY_ROOM = '\0nobody';

// A number names a room or an event at Socket.IO's server too, although its types allow only strings.
const isName = (value: unknown): boolean => typeof value === 'string' || Number.isFinite(value);
const checkRoom = checks.kind<string>('a string', isName);
const checkEvent = checks.kind<string>(
  `a string other than the reserved names ${RESERVED.join(', ')}`,
  (value) => isName(value) && !RESERVED.includes(value as string),
);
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
  /** Selects all clients of a namespace. The default is `/`. */
  of<NamespaceEvents = Events>(namespace: string): SocketEmitter<NamespaceEvents>;
  /** Selects the clients in any of these rooms, and in those of earlier calls. An empty list adds nobody. */
  to(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Another name of `to()`. */
  in(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Leaves out the clients in these rooms. */
  except(rooms: string | readonly string[]): SocketEmitter<Events>;
  /** Resolves when the broadcast is committed, and fails like `publish()` of a channel. */
  emit<Name extends keyof Events & string>(event: Name, ...values: ValuesOf<Events[Name]>): Promise<void>;
  /** Returns an operation that broadcasts the event if its transaction or its job's completion commits. */
  prepare<Name extends keyof Events & string>(event: Name, ...values: ValuesOf<Events[Name]>): Promise<Operation>;
}

export function emitterOf<Events>(
  source: PrefixedStore,
  nsp: string,
  rooms: string[] = [],
  except: string[] = [],
): SocketEmitter<Events> {
  const to = (given: string | readonly string[]): SocketEmitter<Events> => {
    const all = [...rooms, ...listOf(given)];
    return emitterOf(source, nsp, all.length === 0 ? [EMPTY_ROOM] : all, except);
  };

  const textOf = (event: unknown, values: readonly unknown[]): string => {
    const data = [checkEvent('event', event), ...values.map((value) => checkValue('an argument', value))];
    const broadcast = { packet: { type: EVENT_PACKET, data }, opts: { rooms, except, flags: {} } };
    return encode({ type: MessageType.BROADCAST, nsp, uid: NO_PEER, data: broadcast } satisfies ServerMessage);
  };

  return {
    of: (name) => emitterOf(source, checks.text('namespace', name).startsWith('/') ? name : `/${name}`),
    to,
    in: to,
    except: (given) => emitterOf(source, nsp, rooms, [...except, ...listOf(given)]),
    async emit(event, ...values) {
      const text = textOf(event, values);
      await channelOf(await source.store, source.prefix).publish(text);
    },
    async prepare(event, ...values) {
      const text = textOf(event, values);
      return await channelOf(await source.store, source.prefix).prepare(text);
    },
  };
}

function listOf(rooms: string | readonly string[]): string[] {
  return [rooms].flat().map((room) => checkRoom('room', room));
}
