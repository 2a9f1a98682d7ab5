/**
 * Lets a test break the network of a process. Node.js loads this file before the program, and SIGUSR2 applies the order
 * in ./network.json. A relay would not do: it cannot tell the senders apart under TLS, and it hides that a dead
 * member's port refuses connections.
 */
import { subscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { Socket } from 'node:net';

export interface NetworkOrder {
  /** Addresses whose connections pass no bytes in either direction, until the next order. */
  readonly cut?: readonly string[];
  /** An address of this process, whose present connections are closed. */
  readonly drop?: string;
}

const accepted = new Set<Socket>();
const held: (() => unknown)[] = [];
let cut: readonly string[] = [];

function isAt({ localPort, remotePort }: Socket, address: string): boolean {
  return address.endsWith(`:${localPort}`) || address.endsWith(`:${remotePort}`);
}

for (const method of ['_write', '_writev', 'emit']) {
  const original = Reflect.get(Socket.prototype, method) as (...words: unknown[]) => unknown;
  Reflect.set(Socket.prototype, method, function unlessCut(this: Socket, ...words: unknown[]): unknown {
    const isData = method !== 'emit' || words[0] === 'data';
    if (!isData || !cut.some((address) => this.connecting || isAt(this, address))) return original.apply(this, words);
    // A member reads every chunk into the same buffer.
    const copies = words.map((word) => (word instanceof Uint8Array ? Buffer.from(word) : word));
    held.push(() => this.destroyed || original.apply(this, copies));
    return true;
  });
}

subscribe('net.server.socket', (message) => {
  const { socket } = message as { readonly socket: Socket };
  accepted.add(socket.once('close', () => accepted.delete(socket)));
});

process.on('SIGUSR2', () => {
  const text = readFileSync('network.json', 'utf8');
  const order = JSON.parse(text) as NetworkOrder;
  cut = order.cut ?? [];
  for (const pass of held.splice(0)) pass();
  for (const socket of accepted) if (isAt(socket, order.drop ?? '')) socket.destroy();
  process.stderr.write(`network: ${text}\n`);
});
