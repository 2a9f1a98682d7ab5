/** This process's Socket.IO server as the others see it: its id, its heartbeats, and its open requests. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { MessageType } from 'socket.io-adapter';
import { MAIN, type MessageData, NO_PEER, type ServerMessage } from './messages.js';
import { HEARTBEAT_MS, PeerServers } from './peers.js';
import type { ChannelRelay } from './relay.js';
import { OpenRequests } from './requests.js';

/** Milliseconds between heartbeats while a peer is silent. */
const PROBE_MS = 1_000;
/** Milliseconds for which a new server waits for the others to respond to its first heartbeat. */
const GREETING_MS = 500;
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
  readonly #namespaces = new Map<string, LocalNamespace>();
  readonly #life = new AbortController();

  constructor(relay: ChannelRelay) {
    this.relay = relay;
    this.introduced = this.#introduce();
  }

  get isClosed(): boolean {
    return this.#life.signal.aborted;
  }

  add(namespace: LocalNamespace): void {
    this.#namespaces.set(namespace.name, namespace);
    if (this.peers.hasOlder) void this.#announce(MessageType.INITIAL_HEARTBEAT, [namespace.name]);
  }

  /** After the last namespace, waits for messages and responses, because the program may close the store next. */
  async remove(namespace: LocalNamespace): Promise<void> {
    const { name } = namespace;
    if (this.#namespaces.get(name) !== namespace) return;
    if (name === MAIN || this.peers.hasOlder) this.send(namespace, MessageType.ADAPTER_CLOSE).catch(() => {});
    this.#namespaces.delete(name);
    if (this.#namespaces.size > 0) return;

    const finished = this.relay.flushed.then(() => this.requests.finished()).then(() => this.relay.flushed);
    await Promise.race([finished, sleep(FLUSH_MS_MAX, undefined, { ref: false })]);
    this.#life.abort();
  }

  /** Resolves when the message is committed. With a `subject`, a failure causes a warning, and may be ignored. */
  send(
    from: Pick<LocalNamespace, 'name'>,
    type: MessageType,
    data?: MessageData,
    subject?: () => string,
  ): Promise<void> {
    const uid = this.#namespaces.get(from.name) === from ? this.id : NO_PEER;
    return this.relay.publish({ type, data, nsp: from.name, uid, server: this.id }, subject);
  }

  async #introduce(): Promise<void> {
    // The other servers respond to the first heartbeat, so it must follow the subscription.
    await this.relay.subscribe((message) => this.#receive(message), this.#life.signal);
    while (this.#namespaces.has(MAIN) && !(await this.#announce(MessageType.INITIAL_HEARTBEAT, [MAIN]))) {
      await sleep(PROBE_MS, undefined, { ref: false });
    }

    void this.#beat();
    await sleep(GREETING_MS, undefined, { ref: false });
    this.isIntroduced = true;
  }

  /** Sends one heartbeat at a time. Those of an outage would otherwise return at once, and drop healthy peers. */
  async #beat(): Promise<void> {
    for (let elapsedMs = PROBE_MS; this.#namespaces.has(MAIN); elapsedMs += PROBE_MS) {
      await sleep(PROBE_MS, undefined, { ref: false });
      const isDue = elapsedMs % HEARTBEAT_MS === 0;
      if (!isDue && !this.peers.hasSilent) continue;
      await this.#announce(MessageType.HEARTBEAT, isDue && this.peers.hasOlder ? [...this.#namespaces.keys()] : [MAIN]);
    }
  }

  /** Sends a heartbeat for those of the namespaces that are open. Resolves with false if that fails. */
  #announce(type: MessageType, names: readonly string[]): Promise<boolean> {
    const open = names.flatMap((name) => this.#namespaces.get(name) ?? []);
    const sent = open.map((namespace) => this.send(namespace, type, undefined, () => 'a heartbeat'));
    return Promise.all(sent).then(
      () => true,
      () => false,
    );
  }

  #receive(message: ServerMessage): void {
    const { type, nsp, uid, server, data } = message;
    if (server !== this.id) this.#trackPeer(message);
    else if (type === MessageType.HEARTBEAT && nsp === MAIN) this.peers.heardOwnHeartbeat();

    // An open namespace has already acted on its own message. A closed one may have a successor, which has not.
    if (this.requests.receive(message) || uid === this.id) return;
    const namespace = this.#namespaces.get(nsp);
    if (namespace !== undefined) namespace.receive(message);
    else if (data?.requestId !== undefined && server !== undefined) {
      const absence = { requestId: data.requestId, isAbsent: true };
      void this.send({ name: nsp }, MessageType.FETCH_SOCKETS_RESPONSE, absence, () => 'a response');
    }
  }

  #trackPeer(message: ServerMessage): void {
    const { type, nsp, server } = message;
    // A server of 0.12.0 announces each of its namespaces, so this server's namespaces must greet theirs.
    const isFirstOlder = server === undefined && type <= MessageType.HEARTBEAT && !this.peers.hasOlder;
    this.peers.heard(message);

    if (isFirstOlder) void this.#announce(MessageType.INITIAL_HEARTBEAT, [...this.#namespaces.keys()]);
    else if (type === MessageType.INITIAL_HEARTBEAT && (server === undefined || nsp === MAIN)) {
      void this.#announce(MessageType.HEARTBEAT, [nsp]);
    }
  }
}
