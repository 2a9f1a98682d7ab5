/**
 * The adapter of one namespace. Each call acts on the local sockets at once, without waiting for the store. Otherwise
 * an outage would silence local clients, and a later `socket.emit()` would overtake a broadcast.
 */
import { EventEmitter } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Adapter, type BroadcastOptions, MessageType } from 'socket.io-adapter';
import type { LocalNamespace, LocalServer } from './local-server.js';
import { MAIN, type MessageData, type ServerMessage } from './messages.js';
import { collectInto, detailsOf, type LocalSocket, responsesOf } from './socket-lists.js';

/** Default time for a request. It outlasts the time in which the peers drop a server that has crashed. */
const REQUEST_TIMEOUT_MS = 12_000;
const CLOSED_TIMEOUT_MS = 5_000;
/** Number of sockets above which a list waits for its turn, so that a burst of requests cannot block heartbeats. */
const SHORT_LIST_MAX = 100;

type Callback = (...values: unknown[]) => void;

export class ChannelAdapter extends Adapter implements LocalNamespace {
  readonly name: string;
  readonly #server: LocalServer;

  constructor(namespace: { readonly name: string }, server: LocalServer) {
    super(namespace);
    this.name = namespace.name;
    this.#server = server;
    server.add(this);
  }

  override close(): Promise<void> {
    return this.#server.remove(this);
  }

  /**
   * Reopens the adapter for a connected socket. Socket.IO closes a dynamic namespace when its last client leaves, but
   * still admits a client that was in a middleware just then.
   */
  override addAll(id: string, rooms: Set<string>): Promise<void> | void {
    const server = this.#server;
    const isClosed = !server.namespacesOf(this.name).includes(this);
    if (isClosed && this.nsp.sockets.has(id) && server.namespacesOf(MAIN).length > 0) server.add(this);
    return super.addAll(id, rooms);
  }

  override async serverCount(): Promise<number> {
    return 1 + this.#server.peers.ids.length;
  }

  // ---- calls of this server --------------------------------------------------------------------------------------

  override broadcast(packet: unknown, opts: BroadcastOptions): void {
    this.#share(MessageType.BROADCAST, opts, { packet });
    for (const one of this.#twins) super.broadcast.call(one, packet, opts);
  }

  override broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    onCount: (count: number) => void,
    onAck: Callback,
  ): void {
    const servers = this.#server.peers.ids;
    if (opts.flags?.local === true) for (const _ of servers) onCount(0);
    else {
      const requestId = this.#server.requests.expectAcks(servers, onCount, onAck, opts.flags?.timeout);
      this.#share(MessageType.BROADCAST, opts, { packet, requestId });
    }
    onCount(this.#broadcastHereWithAck(packet, opts, onAck));
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): void {
    this.#share(MessageType.SOCKETS_JOIN, opts, { rooms });
    for (const one of this.#twins) super.addSockets.call(one, opts, rooms);
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): void {
    this.#share(MessageType.SOCKETS_LEAVE, opts, { rooms });
    for (const one of this.#twins) super.delSockets.call(one, opts, rooms);
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): void {
    this.#share(MessageType.DISCONNECT_SOCKETS, opts, { close });
    for (const one of this.#twins) super.disconnectSockets.call(one, opts, close);
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const local = this.#socketsHere(opts);
    if (opts.flags?.local === true) return await local;

    const remote: unknown[] = [];
    const { sealer } = this.#server;
    const request = { opts: plainOptions(opts), publicKey: sealer.publicKey };
    await this.#ask(MessageType.FETCH_SOCKETS, request, collectInto(remote, sealer), opts.flags?.timeout);
    return [...(await local), ...remote];
  }

  override serverSideEmit(packet: unknown[]): void {
    const callback = packet.at(-1);
    if (typeof callback !== 'function') {
      return this.#send(MessageType.SERVER_SIDE_EMIT, { packet }, () => `serverSideEmit(${JSON.stringify(packet[0])})`);
    }

    const responses: unknown[] = [];
    const asked = this.#ask(MessageType.SERVER_SIDE_EMIT, { packet: packet.slice(0, -1) }, (data) => {
      responses.push(data.packet);
    });
    asked
      .then(
        () => (callback as Callback)(null, responses),
        (error: unknown) => (callback as Callback)(error, responses),
      )
      .catch((error: unknown) => this.#server.relay.warn('caught an error in a callback of serverSideEmit()', error));
  }

  /** Socket.IO calls this method and restoreSession() only with the option `connectionStateRecovery`. */
  override persistSession(): void {
    const advice = 'remove that option, and let a client read its state when it reconnects';
    this.#server.relay.warn('does not support connectionStateRecovery', advice, Number.MAX_SAFE_INTEGER);
  }

  override restoreSession(...given: Parameters<Adapter['restoreSession']>): ReturnType<Adapter['restoreSession']> {
    this.persistSession();
    return super.restoreSession(...given);
  }

  /** Repeats a call at the other servers. */
  #share(type: MessageType, opts: BroadcastOptions, data: MessageData): void {
    if (opts.flags?.local === true) return;
    const event = (data.packet as { readonly data?: unknown[] } | undefined)?.data?.[0];
    const subject = (): string => (event === undefined ? 'a change of sockets' : `the event ${JSON.stringify(event)}`);
    this.#send(type, { ...data, opts: plainOptions(opts) }, subject);
  }

  #send(type: MessageType, data: MessageData, subject = (): string => 'a response'): void {
    void this.#server.send(this.name, type, data, () => `${subject()} in ${this.name}`);
  }

  async #ask(
    type: MessageType,
    data: MessageData,
    collect: (data: MessageData, from: string) => void,
    timeoutMs?: number,
  ): Promise<void> {
    const server = this.#server;
    if (server.isClosed || server.isStoreClosed) {
      if (server.peers.ids.length === 0) return;
      // A disconnect handler may outlive its server. An early rejection would end the process amid its shutdown.
      await sleep(CLOSED_TIMEOUT_MS);
      throw new Error('this server is closed, so it cannot ask the other servers');
    }

    const send = async (requestId: string): Promise<void> => {
      if (!server.isIntroduced) await server.introduced;
      await server.send(this.name, type, { ...data, requestId });
    };
    await server.requests.ask(send, collect, timeoutMs || REQUEST_TIMEOUT_MS);
  }

  // ---- calls of other servers ------------------------------------------------------------------------------------

  receive({ type, data = {} }: ServerMessage): void {
    const { requestId, packet, rooms = [], close = false } = data;
    const opts = {
      rooms: new Set(data.opts?.rooms),
      except: new Set(data.opts?.except),
      flags: { ...data.opts?.flags, local: true },
    };

    if (type === MessageType.BROADCAST) {
      if (requestId === undefined) this.broadcast(packet, opts);
      else this.#broadcastAndRespond(packet, opts, requestId);
    } else if (type === MessageType.SOCKETS_JOIN) this.addSockets(opts, rooms);
    else if (type === MessageType.SOCKETS_LEAVE) this.delSockets(opts, rooms);
    else if (type === MessageType.DISCONNECT_SOCKETS) this.disconnectSockets(opts, close);
    else if (type === MessageType.SERVER_SIDE_EMIT) this.#emitHere(packet as [string, ...unknown[]], requestId);
    else if (type === MessageType.FETCH_SOCKETS) {
      // The relay warns of a failure, and the other server's call times out.
      this.#sendSockets(opts, data).catch(() => {});
    }
  }

  #broadcastAndRespond(packet: unknown, opts: BroadcastOptions, requestId: string): void {
    const onAck = (value: unknown): void => this.#send(MessageType.BROADCAST_ACK, { requestId, packet: value });
    const clientCount = this.#broadcastHereWithAck(packet, opts, onAck);
    this.#send(MessageType.BROADCAST_CLIENT_COUNT, { requestId, clientCount });
  }

  async #sendSockets(opts: BroadcastOptions, { requestId, publicKey }: MessageData): Promise<void> {
    const endMs = performance.now() + (opts.flags?.timeout || REQUEST_TIMEOUT_MS);
    const found = await this.#socketsHere(opts);
    if (found.length > SHORT_LIST_MAX) await this.#server.nextTurn();
    if (performance.now() > endMs) return;

    const sockets = found.map(detailsOf);
    const subject = (): string => `a list of sockets in ${this.name}`;
    // Each part waits for the last, so that broadcasts pass between them.
    for (const data of responsesOf(sockets, this.#server.sealer, publicKey)) {
      await this.#server.send(this.name, MessageType.FETCH_SOCKETS_RESPONSE, { ...data, requestId }, subject);
    }
  }

  #emitHere([event, ...values]: [string, ...unknown[]], requestId: string | undefined): void {
    let hasResponded = false;
    const respond = (packet: unknown): void => {
      if (!hasResponded) this.#send(MessageType.SERVER_SIDE_EMIT_RESPONSE, { requestId, packet });
      hasResponded = true;
    };
    // A namespace's own emit() would send the event to its clients.
    for (const { nsp } of this.#twins) {
      EventEmitter.prototype.emit.call(nsp, event, ...values, ...(requestId === undefined ? [] : [respond]));
    }
  }

  // ---- the local sockets -----------------------------------------------------------------------------------------

  /**
   * This adapter and the open ones of the same name. Socket.IO creates a dynamic namespace anew while a disconnect
   * handler still uses the closed one, and after a join that overlaps the last leave it can have two open ones.
   */
  get #twins(): readonly ChannelAdapter[] {
    const open = this.#server.namespacesOf(this.name) as readonly ChannelAdapter[];
    return open.includes(this) ? open : [this, ...open];
  }

  /** Returns the number of clients that got the packet. */
  #broadcastHereWithAck(packet: unknown, opts: BroadcastOptions, onAck: Callback): number {
    let total = 0;
    for (const one of this.#twins) {
      // Each namespace writes its own id into the packet.
      const own = one === this ? packet : { ...(packet as object) };
      super.broadcastWithAck.call(one, own, opts, (count) => (total += count), onAck);
    }
    return total;
  }

  async #socketsHere(opts: BroadcastOptions): Promise<LocalSocket[]> {
    return (await Promise.all(this.#twins.map((one) => super.fetchSockets.call(one, opts)))).flat();
  }
}

function plainOptions({ rooms, except = new Set(), flags }: BroadcastOptions): NonNullable<MessageData['opts']> {
  return { rooms: [...rooms], except: [...except], flags };
}
