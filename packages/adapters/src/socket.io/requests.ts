/** Matches responses to a server's requests, and ends a request when each peer has responded or is gone. */
import { randomUUID } from 'node:crypto';
import { MessageType } from 'socket.io-adapter';
import type { MessageData, ServerMessage } from './messages.js';
import type { PeerServers } from './peers.js';

const RESPONSES: ReadonlySet<MessageType> = new Set([
  MessageType.FETCH_SOCKETS_RESPONSE,
  MessageType.SERVER_SIDE_EMIT_RESPONSE,
  MessageType.BROADCAST_CLIENT_COUNT,
  MessageType.BROADCAST_ACK,
]);

interface OpenRequest {
  /** Called when the request itself returns through the channel. */
  returned?(message: ServerMessage): void;
  /** Called with a server's response, or without one if that server is gone or lacks the namespace. */
  responded(from: string, response?: ServerMessage): void;
}

export class OpenRequests {
  readonly #ownId: string;
  readonly #peers: PeerServers;
  readonly #open = new Map<string, OpenRequest>();
  readonly #questions = new Set<Promise<void>>();

  constructor(ownId: string, peers: PeerServers) {
    this.#ownId = ownId;
    this.#peers = peers;
  }

  /**
   * Asks all peers, and gives `collect` their responses. The peers are those that are known when the request returns
   * through the channel: all of them get it too, and without the store the call rejects even if no peer is known.
   */
  ask(
    send: (requestId: string) => Promise<void>,
    collect: (data: MessageData, from: string) => void,
    timeoutMs: number,
  ): Promise<void> {
    const requestId = randomUUID();
    const awaited = new Set([this.#ownId]);
    let timer: NodeJS.Timeout | undefined;

    const question = new Promise<void>((resolve, reject) => {
      const responded = (from: string, response?: ServerMessage): void => {
        if (!awaited.has(from)) return;
        try {
          if (response?.data !== undefined) collect(response.data, from);
        } catch (error) {
          return reject(error);
        }
        if (response?.data?.hasMore !== true) awaited.delete(from);
        if (awaited.size === 0) resolve();
      };
      const returned = (): void => {
        for (const id of this.#peers.ids) awaited.add(id);
        responded(this.#ownId);
      };
      this.#open.set(requestId, { returned, responded });

      timer = setTimeout(() => {
        const cause = awaited.has(this.#ownId) ? 'no response from the store' : `missing ${awaited.size} responses`;
        reject(new Error(`timeout reached: ${cause}`));
      }, timeoutMs);
      send(requestId).catch(reject);
    }).finally(() => {
      clearTimeout(timer);
      this.#open.delete(requestId);
      this.#questions.delete(question);
    });
    this.#questions.add(question);
    return question;
  }

  /**
   * Collects the acknowledgements of a broadcast, and returns its request id. Socket.IO expects exactly one count of
   * clients from each of the servers that it knows at the call, and has a timeout of its own.
   */
  expectAcks(
    servers: readonly string[],
    onCount: (clientCount: number) => void,
    onAck: (value: unknown) => void,
    timeoutMs: number | undefined,
  ): string {
    const requestId = randomUUID();
    const uncounted = new Set(servers);
    const responded = (from: string, response?: ServerMessage): void => {
      if (response?.type === MessageType.BROADCAST_ACK) {
        if (servers.includes(from)) onAck(response.data?.packet);
      } else if (uncounted.delete(from)) onCount(response?.data?.clientCount ?? 0);
    };

    this.#open.set(requestId, { responded });
    setTimeout(() => this.#open.delete(requestId), timeoutMs).unref();
    return requestId;
  }

  /** Returns true if the message is a response, to this server or another. */
  receive(message: ServerMessage): boolean {
    const { type, uid, server, data } = message;
    const request = this.#open.get(data?.requestId ?? '');
    if (!RESPONSES.has(type)) request?.returned?.(message);
    else request?.responded(server ?? uid, data?.isAbsent === true ? undefined : message);
    return RESPONSES.has(type);
  }

  stopAwaiting(id: string): void {
    for (const request of this.#open.values()) request.responded(id);
  }

  get isAsking(): boolean {
    return this.#questions.size > 0;
  }

  /** Resolves when no call of ask() is open. */
  async finished(): Promise<void> {
    while (this.isAsking) await Promise.allSettled(this.#questions);
  }
}
