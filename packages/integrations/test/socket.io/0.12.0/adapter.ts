/** The adapter of release 0.12.0, unchanged, for the tests of a deployment. The frozen programs do not include it. */
import type { Store } from '@quorate/api';
import { checks, type OptionChecks } from '@quorate/api/arguments';
import {
  Adapter,
  type BroadcastOptions,
  ClusterAdapterWithHeartbeat,
  type ClusterMessage,
  MessageType,
} from 'socket.io-adapter';
import { ADAPTER_CHECKS, PrefixedStore } from '../../../src/prefixed-store.js';
import { ChannelRelay } from './relay.js';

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
  const { prefix = 'socket.io/', onGap } = checks.optionsOf('createAdapter', options, CHECKS);
  const relay = new ChannelRelay(new PrefixedStore(store, prefix), onGap);

  // Socket.IO calls this function with `new`, which an arrow function refuses.
  return function adapterOf(namespace: object): Adapter {
    return new ChannelAdapter(namespace, relay);
  };
}

class ChannelAdapter extends ClusterAdapterWithHeartbeat {
  readonly #relay: ChannelRelay;
  readonly #receive = (message: ClusterMessage): void => this.onMessage(message);
  #isClosed = false;

  constructor(namespace: object, relay: ChannelRelay) {
    super(namespace, {});
    this.#relay = relay;
    // The other servers answer the greeting of init(), so it must follow the subscription.
    void relay.join(this.nsp.name, this.#receive).then(() => this.#isClosed || super.init());
  }

  /** Only some versions of Socket.IO call this method, so the constructor does its work. */
  override init(): void {}

  // oxlint-disable-next-line typescript/no-misused-promises -- Socket.IO awaits this method.
  override async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    super.close();
    await this.#relay.leave(this.nsp.name, this.#receive);
  }

  override broadcast(packet: unknown, opts: BroadcastOptions): Promise<void> {
    const shared = this.#share(MessageType.BROADCAST, opts, { packet });
    // This method is not async, because a value that cannot be encoded must throw at its emit().
    Adapter.prototype.broadcast.call(this, packet, opts);
    return shared;
  }

  override async addSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    void this.#share(MessageType.SOCKETS_JOIN, opts, { rooms });
    Adapter.prototype.addSockets.call(this, opts, rooms);
  }

  override async delSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    void this.#share(MessageType.SOCKETS_LEAVE, opts, { rooms });
    Adapter.prototype.delSockets.call(this, opts, rooms);
  }

  override async disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    void this.#share(MessageType.DISCONNECT_SOCKETS, opts, { close });
    Adapter.prototype.disconnectSockets.call(this, opts, close);
  }

  /**
   * Repeats a call at the other servers. The base class awaits that before it acts locally, so an outage would silence
   * local clients, and a later `socket.emit()` would overtake a broadcast.
   */
  async #share(type: MessageType, { rooms, except = new Set(), flags }: BroadcastOptions, rest: object): Promise<void> {
    if (flags?.local === true) return;
    const message = { type, data: { ...rest, opts: { rooms: [...rooms], except: [...except], flags } } };
    await this.publishAndReturnOffset(message as ClusterMessage);
  }

  protected override async doPublish(message: object): Promise<string> {
    this.#relay.publish(message);
    return '';
  }

  protected override async doPublishResponse(_requester: string, response: object): Promise<void> {
    this.#relay.publish(response);
  }
}
