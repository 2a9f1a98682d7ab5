/** This process's Socket.IO server as the others see it: its id, its heartbeats, and its open requests. */
import { randomBytes } from 'node:crypto';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { Store, StoreError } from '@quorate/api';
import { onAbort } from '@quorate/runtime/on-abort';
import { MessageType } from 'socket.io-adapter';
import { MAIN, type MessageData, NO_PEER, type ServerMessage } from './messages.js';
import { HEARTBEAT_MS, PeerServers } from './peers.js';
import type { ChannelRelay } from './relay.js';
import { OpenRequests } from './requests.js';
import { Sealer } from './sealing.js';

/** Milliseconds between heartbeats while a peer is silent. */
const PROBE_MS = 1_000;
/** Duration of a heartbeat, in milliseconds, above which it has met an outage rather than a slow store. */
const OUTAGE_MS = 2 * PROBE_MS;
/** Milliseconds for which a new server waits for the others to respond to its first heartbeat. */
const GREETING_MS = 500;
/** Round trips that replace GREETING_MS at a test store, where a test may have faked the timers. */
const GREETING_ROUND_TRIPS = 4;
const FLUSH_MS_MAX = 3_000;
/** Messages whose loss only the other servers can make up for. A lost request or response fails its call instead. */
const BROADCASTS: ReadonlySet<MessageType> = new Set([
  MessageType.BROADCAST,
  MessageType.SOCKETS_JOIN,
  MessageType.SOCKETS_LEAVE,
  MessageType.DISCONNECT_SOCKETS,
  MessageType.SERVER_SIDE_EMIT,
]);
/** Failures that pass. A broadcast that is too large would be as large again after the clients had reloaded. */
const OUTAGES: ReadonlySet<unknown> = new Set<StoreError['kind']>(['unavailable', 'outcome-unknown', 'no-space']);

/** The adapter of a namespace. */
export interface LocalNamespace {
  readonly name: string;
  receive(message: ServerMessage): void;
}

export class LocalServer {
  readonly id: string = randomBytes(8).toString('hex');
  readonly relay: ChannelRelay;
  readonly peers: PeerServers = new PeerServers((id) => this.requests.stopAwaiting(id));
  readonly requests: OpenRequests = new OpenRequests(this.id, this.peers);
  readonly sealer: Sealer = new Sealer();
  /** Resolves when the server hears the others, and knows who they are. */
  readonly introduced: Promise<void>;
  isIntroduced = false;
  isStoreClosed = false;
  readonly #namespaces = new Map<string, readonly LocalNamespace[]>();
  #lastTurn: Promise<void> = Promise.resolve();
  #isClosed = false;
  #hasUnreportedGap = false;
  readonly #life = new AbortController();

  constructor(relay: ChannelRelay) {
    this.relay = relay;
    this.introduced = this.#introduce();
  }

  /** Whether the server has no namespace left, and hears the others only for its open requests. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  namespacesOf(name: string): readonly LocalNamespace[] {
    return this.#namespaces.get(name) ?? [];
  }

  add(namespace: LocalNamespace): void {
    const { name } = namespace;
    this.#namespaces.set(name, [...this.namespacesOf(name), namespace]);
  }

  /**
   * After the main or the last namespace, waits for messages and responses, because the program may close the store
   * next. The last alone is not enough: Socket.IO does not await a dynamic namespace that closes with its last client.
   */
  async remove(namespace: LocalNamespace): Promise<void> {
    const { name } = namespace;
    if (!this.namespacesOf(name).includes(namespace)) return;
    const remaining = this.namespacesOf(name).filter((one) => one !== namespace);
    if (remaining.length > 0) return void this.#namespaces.set(name, remaining);

    if (name === MAIN) this.send(name, MessageType.ADAPTER_CLOSE).catch(() => {});
    this.#namespaces.delete(name);
    if (this.#namespaces.size === 0) await this.#close();
    else if (name === MAIN) await this.#flush();
  }

  async #flush(): Promise<void> {
    const finished = this.relay.flushed.then(() => this.requests.finished()).then(() => this.relay.flushed);
    await Promise.race([finished, sleep(FLUSH_MS_MAX, undefined, { ref: false })]);
  }

  async #close(): Promise<void> {
    await this.#flush();
    this.#isClosed = true;
    void this.requests.finished().then(() => this.#life.abort());
  }

  /** Resolves when the message is committed. With a `subject`, a failure causes a warning, and may be ignored. */
  send(nsp: string, type: MessageType, data?: MessageData, subject?: () => string): Promise<void> {
    const uid = this.#namespaces.has(nsp) ? this.id : NO_PEER;
    const isAfterGap = this.#hasUnreportedGap || undefined;
    this.#hasUnreportedGap = false;

    const sent = this.relay.publish({ type, data, nsp, uid, server: this.id, isAfterGap }, subject);
    // etcd cannot repeat a write whose response is lost, so the next message tells the others to call onGap.
    sent.catch((error: Partial<StoreError> | undefined) => {
      if (isAfterGap || (BROADCASTS.has(type) && OUTAGES.has(error?.kind))) this.#hasUnreportedGap = true;
    });
    return sent;
  }

  /** Resolves in an iteration of the event loop that no other call of this method gets. */
  nextTurn(): Promise<void> {
    return (this.#lastTurn = this.#lastTurn.then(() => setImmediate()));
  }

  async #introduce(): Promise<void> {
    const { signal } = this.#life;
    // The other servers respond to the first heartbeat, so it must follow the subscription.
    await this.relay.subscribe({ receive: (one) => this.#receive(one), onStore: (one) => this.#onStore(one) }, signal);
    while (!signal.aborted && !(await this.#announce(MessageType.INITIAL_HEARTBEAT))) {
      await sleep(PROBE_MS, undefined, { ref: false });
    }

    void this.#beat();
    if (!signal.aborted && (await this.relay.hasTestStore())) {
      for (let trip = 0; trip < GREETING_ROUND_TRIPS; trip += 1) await this.#announce(MessageType.HEARTBEAT);
    } else await sleep(GREETING_MS, undefined, { ref: false });
    this.isIntroduced = true;
  }

  /** A closed store returns no request. A lone server's disconnect handlers would fail, and end the process. */
  #onStore(store: Store): void {
    this.isStoreClosed = false;
    const stopListening = onAbort(store.closing, () => {
      this.isStoreClosed = true;
      if (this.peers.ids.length === 0) this.requests.stopAwaiting(this.id);
    });
    onAbort(this.#life.signal, stopListening);
  }

  /** Sends one heartbeat at a time. Those of an outage would otherwise return at once, and drop healthy peers. */
  async #beat(): Promise<void> {
    let startMs = performance.now();
    for (let elapsedMs = PROBE_MS; !this.#life.signal.aborted; elapsedMs += PROBE_MS) {
      // A write's time counts towards the pause, or a request would time out before a crashed peer is dropped. After an
      // outage the pause is whole, because the peers need time to reconnect.
      const tookMs = performance.now() - startMs;
      await sleep(tookMs > OUTAGE_MS ? PROBE_MS : Math.max(0, PROBE_MS - tookMs), undefined, { ref: false });
      startMs = performance.now();

      const isDue = elapsedMs % HEARTBEAT_MS === 0;
      if (isDue || this.peers.hasSilent || this.#hasUnreportedGap) await this.#announce(MessageType.HEARTBEAT);
    }
  }

  /**
   * Sends a heartbeat, and resolves with false if that fails. A closing server still needs its own heartbeats to drop a
   * dead peer. They have no id, and so do not make it a peer again.
   */
  #announce(type: MessageType): Promise<boolean> {
    if (!this.#namespaces.has(MAIN) && !this.requests.isAsking) return Promise.resolve(true);
    return this.send(MAIN, type, undefined, () => 'a heartbeat').then(
      () => true,
      () => false,
    );
  }

  #receive(message: ServerMessage): void {
    const { type, nsp, server, data } = message;
    if (server !== this.id) this.#hearPeer(message);
    else if (type === MessageType.HEARTBEAT && nsp === MAIN) this.peers.heardOwnHeartbeat();

    if (this.requests.receive(message) || server === this.id) return;
    const [namespace] = this.namespacesOf(nsp);
    if (namespace !== undefined) namespace.receive(message);
    else if (data?.requestId !== undefined && server !== undefined) {
      const absence = { requestId: data.requestId, isAbsent: true };
      void this.send(nsp, MessageType.FETCH_SOCKETS_RESPONSE, absence, () => 'a response');
    }
  }

  #hearPeer(message: ServerMessage): void {
    this.peers.heard(message);
    if (message.isAfterGap) this.relay.reportGap();
    if (message.type === MessageType.INITIAL_HEARTBEAT) void this.#announce(MessageType.HEARTBEAT);
  }
}
