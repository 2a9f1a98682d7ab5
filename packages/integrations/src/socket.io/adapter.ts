/**
 * The adapter of one namespace. Each call acts on the local sockets at once, without waiting for the store. Otherwise
 * an outage would silence local clients, and a later `socket.emit()` would overtake a broadcast.
 */
import { EventEmitter } from 'node:events';
import { Adapter, type BroadcastOptions, MessageType } from 'socket.io-adapter';
import type { LocalNamespace, LocalServer } from './local-server.js';
import type { MessageData, ServerMessage } from './messages.js';
import { collectInto, detailsOf, type LocalSocket, responsesOf } from './socket-lists.js';

/** Default time for a request. It outlasts the time in which the peers drop a server that has crashed. */
const REQUEST_TIMEOUT_MS = 12_000;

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

  override async serverCount(): Promise<number> {
    return 1 + this.#server.peers.idsIn(this.name).length;
  }

  // ---- calls of this server --------------------------------------------------------------------------------------

  override broadcast(packet: unknown, opts: BroadcastOptions): void {
    this.#share(MessageType.BROADCAST, opts, { packet });
    super.broadcast(packet, opts);
  }

  override broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    onCount: (count: number) => void,
    onAck: Callback,
  ): void {
    const servers = this.#server.peers.idsIn(this.name);
    if (opts.flags?.local === true) for (const _ of servers) onCount(0);
    else {
      const requestId = this.#server.requests.expectAcks(servers, onCount, onAck, opts.flags?.timeout);
      this.#share(MessageType.BROADCAST, opts, { packet, requestId });
    }
    super.broadcastWithAck(packet, opts, onCount, onAck);
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): void {
    this.#share(MessageType.SOCKETS_JOIN, opts, { rooms });
    super.addSockets(opts, rooms);
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): void {
    this.#share(MessageType.SOCKETS_LEAVE, opts, { rooms });
    super.delSockets(opts, rooms);
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): void {
    this.#share(MessageType.DISCONNECT_SOCKETS, opts, { close });
    super.disconnectSockets(opts, close);
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const local = super.fetchSockets(opts);
    if (opts.flags?.local === true) return await local;

    const remote: unknown[] = [];
    await this.#ask(MessageType.FETCH_SOCKETS, { opts: plainOptions(opts) }, collectInto(remote), opts.flags?.timeout);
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
    void asked.then(
      () => (callback as Callback)(null, responses),
      (error: unknown) => (callback as Callback)(error, responses),
    );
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
    void this.#server.send(this, type, data, () => `${subject()} in ${this.name}`);
  }

  async #ask(
    type: MessageType,
    data: MessageData,
    collect: (data: MessageData, from: string) => void,
    timeoutMs?: number,
  ): Promise<void> {
    const server = this.#server;
    // A disconnect handler may outlive its server. A closed server hears no response, so with peers the call times out.
    if (server.isClosed && server.peers.idsIn(this.name).length === 0) return;

    const send = async (requestId: string): Promise<void> => {
      if (!server.isIntroduced) await server.introduced;
      if (!server.isClosed) await server.send(this, type, { ...data, requestId });
    };
    await server.requests.ask(send, collect, timeoutMs || REQUEST_TIMEOUT_MS);
  }

  // ---- calls of other servers ------------------------------------------------------------------------------------

  receive({ type, server, data = {} }: ServerMessage): void {
    const { requestId, packet, rooms = [], close = false } = data;
    const opts = {
      rooms: new Set(data.opts?.rooms),
      except: new Set(data.opts?.except),
      flags: data.opts?.flags ?? {},
    };

    if (type === MessageType.BROADCAST) {
      if (requestId === undefined) super.broadcast(packet, opts);
      else this.#broadcastAndRespond(packet, opts, requestId);
    } else if (type === MessageType.SOCKETS_JOIN) super.addSockets(opts, rooms);
    else if (type === MessageType.SOCKETS_LEAVE) super.delSockets(opts, rooms);
    else if (type === MessageType.DISCONNECT_SOCKETS) super.disconnectSockets(opts, close);
    else if (type === MessageType.SERVER_SIDE_EMIT) this.#emitHere(packet as [string, ...unknown[]], requestId);
    else if (type === MessageType.FETCH_SOCKETS) {
      // The relay warns of a failure, and the other server's call times out.
      this.#sendSockets(opts, requestId, server !== undefined).catch(() => {});
    }
  }

  #broadcastAndRespond(packet: unknown, opts: BroadcastOptions, requestId: string): void {
    super.broadcastWithAck(
      packet,
      opts,
      (clientCount) => this.#send(MessageType.BROADCAST_CLIENT_COUNT, { requestId, clientCount }),
      (value: unknown) => this.#send(MessageType.BROADCAST_ACK, { requestId, packet: value }),
    );
  }

  /** Release 0.12.0 reads a list only in one piece. */
  async #sendSockets(opts: BroadcastOptions, requestId: string | undefined, mayBeSplit: boolean): Promise<void> {
    const sockets = ((await super.fetchSockets(opts)) as LocalSocket[]).map(detailsOf);
    // Each part waits for the last, so that broadcasts pass between them.
    for (const data of mayBeSplit ? responsesOf(sockets) : [{ sockets }]) {
      const subject = (): string => `a list of sockets in ${this.name}`;
      await this.#server.send(this, MessageType.FETCH_SOCKETS_RESPONSE, { ...data, requestId }, subject);
    }
  }

  #emitHere([event, ...values]: [string, ...unknown[]], requestId: string | undefined): void {
    let hasResponded = false;
    const respond = (packet: unknown): void => {
      if (!hasResponded) this.#send(MessageType.SERVER_SIDE_EMIT_RESPONSE, { requestId, packet });
      hasResponded = true;
    };
    // A namespace's own emit() would send the event to its clients.
    EventEmitter.prototype.emit.call(this.nsp, event, ...values, ...(requestId === undefined ? [] : [respond]));
  }
}

function plainOptions({ rooms, except = new Set(), flags }: BroadcastOptions): NonNullable<MessageData['opts']> {
  return { rooms: [...rooms], except: [...except], flags };
}
