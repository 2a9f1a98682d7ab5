/** The entry point `quorate/socket.io`. */
import type { Operation, Store } from '@quorate/api';
import { checks, type OptionChecks } from '@quorate/store/arguments';
import type { Adapter } from 'socket.io-adapter';
import { ADAPTER_CHECKS, PrefixedStore } from './prefixed-store.js';
import { ChannelAdapter } from './socket.io/adapter.js';
import { type AnyEvents, emitterOf, type SocketEmitter } from './socket.io/emitter.js';
import { LocalServer } from './socket.io/local-server.js';
import { MAIN } from './socket.io/messages.js';
import { ChannelRelay } from './socket.io/relay.js';

export type { AnyEvents, Operation, SocketEmitter };

const DEFAULT_PREFIX = 'socket.io/';

export interface SocketAdapterOptions {
  /** The beginning of the channel's name. Servers with the same prefix form one application. Default: `socket.io/`. */
  readonly prefix?: string | undefined;
  /** Called when this server may have missed broadcasts. Default: a warning. */
  readonly onGap?: (() => unknown) | undefined;
}

const CHECKS: OptionChecks<SocketAdapterOptions> = { ...ADAPTER_CHECKS, onGap: checks.callback() };

/** Connects the Socket.IO servers that use one store: `io.adapter(createAdapter(store))`. */
export function createAdapter(
  store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
  options?: SocketAdapterOptions,
): (namespace: object) => Adapter {
  const { prefix = DEFAULT_PREFIX, onGap } = checks.optionsOf('createAdapter', options, CHECKS);
  const relay = new ChannelRelay(new PrefixedStore(store, prefix, { isBackground: true }), onGap);
  // A program may give the result to several servers, which are then peers of each other.
  const servers = new WeakMap<object, LocalServer>();

  // Socket.IO calls this function with `new`, which an arrow function refuses.
  return function adapterOf(given: object): Adapter {
    const namespace = given as { readonly name: string; readonly server: object };
    let server = servers.get(namespace.server);
    if (server === undefined || server.isClosed) servers.set(namespace.server, (server = new LocalServer(relay)));
    return new ChannelAdapter(namespace, server);
  };
}

/** Lets a process without a Socket.IO server, such as a worker, send events to the clients of the servers. */
export function createEmitter<Events = AnyEvents>(
  store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
  options?: Pick<SocketAdapterOptions, 'prefix'>,
): SocketEmitter<Events> {
  const { prefix = DEFAULT_PREFIX } = checks.optionsOf('createEmitter', options, ADAPTER_CHECKS);
  return emitterOf(new PrefixedStore(store, prefix), MAIN);
}
