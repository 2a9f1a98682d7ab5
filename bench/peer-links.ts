/**
 * Simulates network partitions between member processes. Each direction of a link can be cut separately. To route peer traffic through this
 * module, every member advertises the address of a proxy in front of its peer port.
 *
 * Each connection carries messages in one direction only, from the member that opened it. The proxy identifies that member by the
 * advertised address in the handshake (docs/internals/wire-format.md).
 *
 * While a direction is cut, the proxy holds back the data and leaves the connection open, like a network that drops all packets. The data
 * flows as soon as the cut ends. On a real network, TCP would first wait for its next retransmission.
 */
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import path from 'node:path';
import type { ProcessCluster, ProcessMember } from '@quorate/testkit';

const HOST = '127.0.0.1';

/** Returns true if messages from the first member cannot reach the second. */
export type Cut = (from: ProcessMember, to: ProcessMember) => boolean;

export const NO_CUT: Cut = () => false;

export class PeerLinks {
  readonly #servers: Server[] = [];
  readonly #advertised = new Map<ProcessMember, string>();
  readonly #sockets = new Set<Socket>();
  /** Holds a callback for each connection that has buffered bytes. The callback forwards the bytes unless the link is still cut. */
  readonly #waiting = new Set<() => void>();
  #cut: Cut = NO_CUT;

  /** Puts a proxy in front of each member. The members must not have started yet. */
  static async of(cluster: ProcessCluster): Promise<PeerLinks> {
    const links = new PeerLinks();
    for (const member of cluster.members) {
      const server = createServer({ noDelay: true }, (near) => links.#accept(near, member));
      await once(server.listen(0, HOST), 'listening');
      const address = `${HOST}:${(server.address() as AddressInfo).port}`;
      links.#servers.push(server);
      links.#advertised.set(member, address);
      appendFileSync(path.join(cluster.folder, `${member.name}.env`), `QUORATE_RAFT_ADVERTISE_ADDRESS="${address}"\n`);
    }
    return links;
  }

  /** Changes which links are cut. */
  set(cut: Cut): void {
    this.#cut = cut;
    for (const flush of this.#waiting) flush();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(near: Socket, to: ProcessMember): void {
    const far = connect({ host: HOST, port: Number(to.peerAddress.split(':').at(-1)), noDelay: true });
    // The sender is unknown until its handshake arrives. Until then, block the connection if any link to the receiver is cut. A connection
    // that only asks for the cluster's members sends no handshake, so its sender stays unknown.
    let senders = [...this.#advertised.keys()].filter((member) => member !== to);
    near.once('data', (hello: Buffer) => {
      const sender = senders.find((member) => hello.includes(this.#advertised.get(member) as string));
      if (sender !== undefined) senders = [sender];
    });
    const steps: (() => void)[] = [];
    const flush = (): void => {
      if (senders.some((from) => this.#cut(from, to))) {
        this.#waiting.add(flush);
        return;
      }
      this.#waiting.delete(flush);
      for (const step of steps.splice(0)) step();
    };
    const pass = (step: () => void): void => {
      steps.push(step);
      flush();
    };
    for (const [source, target] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(source);
      source.on('data', (chunk: Buffer) => pass(() => target.write(chunk)));
      // Ignore errors, because a 'close' event always follows and is handled below.
      source.on('error', () => undefined);
      source.once('close', () => {
        this.#sockets.delete(source);
        pass(() => target.end());
      });
    }
  }
}
