/** This process's Socket.IO server as the others see it: its id, its heartbeats, and its open requests. */
import { randomBytes } from 'node:crypto';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { MessageType } from 'socket.io-adapter';
import { MAIN, type MessageData, NO_PEER, type ServerMessage } from './messages.js';
import { HEARTBEAT_MS, PeerServers } from './peers.js';
import type { ChannelRelay } from './relay.js';
import { OpenRequests } from './requests.js';

/** Milliseconds between heartbeats while a peer is silent. */
const PROBE_MS = 1_000;
/** Duration of a heartbeat, in milliseconds, above which it has met an outage rather than a slow store. */
const OUTAGE_MS = 2 * PROBE_MS;
/** Milliseconds for which a new server waits for the others to respond to its first heartbeat. */
const GREETING_MS = 500;
/** Round trips that replace GREETING_MS at a test store, where a test may have faked the timers. */
const GREETING_ROUND_TRIPS = 4;
const FLUSH_MS_MAX = 3_000;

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
  /** Resolves when the server hears the others, and knows who they are. */
  readonly introduced: Promise<void>;
  isIntroduced = false;
  isStoreClosed = false;
  readonly #namespaces = new Map<string, readonly LocalNamespace[]>();
  #lastTurn: Promise<void> = Promise.resolve();
  #isClosed = false;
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
    if (this.peers.hasOlder) void this.#announce(MessageType.INITIAL_HEARTBEAT, [name]);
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

    if (name === MAIN || this.peers.hasOlder) this.send(name, MessageType.ADAPTER_CLOSE).catch(() => {});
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
    return this.relay.publish({ type, data, nsp, uid, server: this.id }, subject);
  }

  /** Resolves in an iteration of the event loop that no other call of this method gets. */
  nextTurn(): Promise<void> {
    return (this.#lastTurn = this.#lastTurn.then(() => setImmediate()));
  }

  async #introduce(): Promise<void> {
    const { signal } = this.#life;
    void this.relay.onStoreClosing(() => this.#onStoreClosing(), signal);
    // The other servers respond to the first heartbeat, so it must follow the subscription.
    await this.relay.subscribe((message) => this.#receive(message), signal);
    while (!signal.aborted && !(await this.#announce(MessageType.INITIAL_HEARTBEAT, [MAIN]))) {
      await sleep(PROBE_MS, undefined, { ref: false });
    }

    void this.#beat();
    if (!signal.aborted && (await this.relay.hasTestStore())) {
      for (let trip = 0; trip < GREETING_ROUND_TRIPS; trip += 1) await this.#announce(MessageType.HEARTBEAT, [MAIN]);
    } else await sleep(GREETING_MS, undefined, { ref: false });
    this.isIntroduced = true;
  }

  /** A closed store returns no request. A lone server's disconnect handlers would fail, and end the process. */
  #onStoreClosing(): void {
    this.isStoreClosed = true;
    if (this.peers.idsIn(MAIN).length === 0) this.requests.stopAwaiting(this.id);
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
      if (!isDue && !this.peers.hasSilent) continue;
      await this.#announce(MessageType.HEARTBEAT, isDue && this.peers.hasOlder ? [...this.#namespaces.keys()] : [MAIN]);
    }
  }

  /**
   * Sends a heartbeat for those of the namespaces that are open, and resolves with false if that fails. A closing
   * server still needs its own heartbeats to drop a dead peer. They have no id, and so do not make it a peer again.
   */
  #announce(type: MessageType, names: readonly string[]): Promise<boolean> {
    const open = names.filter((name) => this.#namespaces.has(name) || (name === MAIN && this.requests.isAsking));
    const sent = open.map((name) => this.send(name, type, undefined, () => 'a heartbeat'));
    return Promise.all(sent).then(
      () => true,
      () => false,
    );
  }

  #receive(message: ServerMessage): void {
    const { type, nsp, server, data } = message;
    if (server !== this.id) this.#trackPeer(message);
    else if (type === MessageType.HEARTBEAT && nsp === MAIN) this.peers.heardOwnHeartbeat();

    if (this.requests.receive(message) || server === this.id) return;
    const [namespace] = this.namespacesOf(nsp);
    if (namespace !== undefined) namespace.receive(message);
    else if (data?.requestId !== undefined && server !== undefined) {
      const absence = { requestId: data.requestId, isAbsent: true };
      void this.send(nsp, MessageType.FETCH_SOCKETS_RESPONSE, absence, () => 'a response');
    }
  }

  #trackPeer(message: ServerMessage): void {
    const { type, nsp, uid, server } = message;
    const isUnknownOlder = server === undefined && uid !== NO_PEER && !this.peers.has(uid);
    const hadOlder = isUnknownOlder && this.peers.hasOlder;
    this.peers.heard(message);

    // A server of 0.12.0 is a peer in each of its namespaces, and sends no heartbeat while it sends requests.
    if (isUnknownOlder && type !== MessageType.ADAPTER_CLOSE) {
      const isFirst = !hadOlder && this.peers.has(uid);
      void this.#announce(MessageType.INITIAL_HEARTBEAT, isFirst ? [...this.#namespaces.keys()] : [nsp]);
    } else if (type === MessageType.INITIAL_HEARTBEAT && (server === undefined || nsp === MAIN)) {
      void this.#announce(MessageType.HEARTBEAT, [nsp]);
    }
  }
}
