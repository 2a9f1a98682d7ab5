/**
 * The links between members. Each member advertises the address of a relay in this process, so all Raft traffic passes
 * through here.
 *
 * A connection's hello names its sender, and with that its link. The relay delays or ends the connection as the link's
 * state demands, and decodes a copy of the messages for the narrator. Queries (transport/src/tcp/query.ts) name no
 * sender; they carry only addresses, and are always forwarded.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { nodePlatform } from '@quorate/io/node';
import { decodeHello, FrameParser, HandshakeReader, type Hello, TCP_LIMITS } from '@quorate/transport/tcp';
import { decodePeerMessage, RAFT_CODES, VERSIONS, type WireMessage } from '@quorate/transport/wire';
import type { LinkState } from '@quorate/ui/protocol/playground';
import { type RelayRules, TcpRelay } from './relay.js';

const RAFT_FRAMES: ReadonlySet<number | undefined> = new Set(Object.values(RAFT_CODES));

export interface SentMessage {
  readonly from: string;
  readonly to: string;
  readonly message: WireMessage;
  readonly delayMs: number;
}

export interface NetworkOptions {
  readonly delaysMs: { readonly normal: number; readonly slow: number };
  /** Called when a message enters a link. */
  readonly onSent: (sent: SentMessage) => void;
  /** Called when a message is handed to its receiver. */
  readonly onDelivered: (sent: SentMessage) => void;
}

interface Connection extends RelayRules {
  /** The sender's name, once its hello has arrived. */
  from?: string;
}

export class PlaygroundNetwork {
  readonly #options: NetworkOptions;
  readonly #relays = new Map<string, TcpRelay<Connection>>();
  readonly #states = new Map<string, LinkState>();

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  /**
   * Opens a member's relay, and resolves with its address. `port` returns the member's own peer port while it has a
   * process.
   */
  async open(name: string, port: () => number | undefined): Promise<string> {
    const relay = await TcpRelay.open(port, (cut) => this.#connectionTo(name, cut));
    this.#relays.set(name, relay);
    return relay.address;
  }

  close(name: string): void {
    this.#relays.get(name)?.close();
    for (const other of this.#relays.keys()) this.#states.delete(linkKey(name, other));
    this.#relays.delete(name);
  }

  stateOf(one: string, other: string): LinkState {
    return this.#states.get(linkKey(one, other)) ?? 'normal';
  }

  set(one: string, other: string, state: LinkState): void {
    this.#states.set(linkKey(one, other), state);
    if (state !== 'cut') return;
    this.#disconnect(one, other);
    this.#disconnect(other, one);
  }

  #disconnect(from: string, to: string): void {
    this.#relays.get(to)?.cut((connection) => connection.from === from);
  }

  #connectionTo(to: string, cut: () => void): Connection {
    const tap = new TrafficDecoder();
    const delayMs = (): number => {
      const { from } = connection;
      return this.#options.delaysMs[from !== undefined && this.stateOf(from, to) === 'slow' ? 'slow' : 'normal'];
    };
    const delay = (): Promise<void> => sleep(delayMs(), undefined, { ref: false });

    const connection: Connection = {
      fromMember: () => ({ due: delay() }),
      toMember: (chunk) => {
        const messages = tap.read(chunk);
        const from = this.#nameAt(tap.hello?.address);
        if (from === undefined) return { due: delay() };
        connection.from = from;
        if (this.stateOf(from, to) === 'cut') cut();

        const sent = messages.map((message) => ({ from, to, message, delayMs: delayMs() }));
        for (const one of sent) this.#options.onSent(one);
        const onWritten = (): void => {
          for (const one of sent) this.#options.onDelivered(one);
        };
        return { due: delay(), onWritten };
      },
    };
    return connection;
  }

  #nameAt(address: string | undefined): string | undefined {
    for (const [name, relay] of this.#relays) if (relay.address === address) return name;
    return undefined;
  }
}

function linkKey(one: string, other: string): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`;
}

/** Decodes what the dialling side of a connection sends. */
class TrafficDecoder {
  hello: Hello | undefined;
  #handshake: HandshakeReader | undefined = new HandshakeReader(nodePlatform, 'hello', 'query');
  readonly #frames = new FrameParser(nodePlatform, TCP_LIMITS.frameBytesMax);

  /** Returns the Raft messages that this chunk completes. Throws if the bytes are malformed. */
  read(chunk: Uint8Array): readonly WireMessage[] {
    let rest = chunk;
    if (this.#handshake !== undefined) {
      const first = this.#handshake.push(chunk);
      if (first === undefined) return [];
      this.#handshake = undefined;
      const hello = first.type === 'hello' ? decodeHello(nodePlatform, first.body, VERSIONS) : undefined;
      if (hello !== undefined && 'from' in hello) this.hello = hello as Hello;
      ({ rest } = first);
    }

    const { hello } = this;
    if (hello === undefined) return [];

    const messages: WireMessage[] = [];
    this.#frames.push(rest, (frame) => {
      // Other frames pass unread, so that a kind which this decoder does not know cannot break a link.
      if (!RAFT_FRAMES.has(frame[0])) return true;
      const decoded = decodePeerMessage(nodePlatform, frame, hello);
      if (decoded.kind === 'raft') messages.push(decoded.message);
      return true;
    });
    return messages;
  }
}
