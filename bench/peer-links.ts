/**
 * Simulates network partitions between member processes. Each direction of a link can be cut separately. To route peer traffic through this
 * module, every member advertises the address of a relay in front of its peer port.
 *
 * Each connection carries messages in one direction only, from the member that opened it. The relay identifies that member by the
 * advertised address in the handshake (docs/internals/wire-format.md).
 *
 * While a direction is cut, the relay holds back the data and leaves the connection open, like a network that drops all packets. The data
 * flows as soon as the cut ends. On a real network, TCP would first wait for its next retransmission.
 */
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import { type RelayRules, TcpRelay } from '@quorate/cli/playground/relay';
import type { ProcessCluster, ProcessMember } from '@quorate/testkit';

/** Returns true if messages from the first member cannot reach the second. */
export type Cut = (from: ProcessMember, to: ProcessMember) => boolean;

export const NO_CUT: Cut = () => false;

export class PeerLinks {
  readonly #relays = new Map<ProcessMember, TcpRelay>();
  /** Holds a callback for each chunk that waits. The callback lets the chunk pass unless its link is still cut. */
  readonly #waiting = new Set<() => void>();
  #cut: Cut = NO_CUT;

  /** Puts a relay in front of each member. The members must not have started yet. */
  static async of(cluster: ProcessCluster): Promise<PeerLinks> {
    const links = new PeerLinks();
    for (const member of cluster.members) {
      const relay = await TcpRelay.open(
        () => Number(member.peerAddress.split(':').at(-1)),
        () => links.#routeTo(member),
      );
      links.#relays.set(member, relay);
      appendFileSync(
        path.join(cluster.folder, `${member.name}.env`),
        `QUORATE_RAFT_ADVERTISE_ADDRESS="${relay.address}"\n`,
      );
    }
    return links;
  }

  /** Changes which links are cut. */
  set(cut: Cut): void {
    this.#cut = cut;
    for (const pass of this.#waiting) pass();
  }

  close(): void {
    for (const relay of this.#relays.values()) relay.close();
  }

  #routeTo(to: ProcessMember): RelayRules {
    // The sender is unknown until its handshake arrives. Until then, block the connection if any link to the receiver is cut. A connection
    // that only asks for the cluster's members sends no handshake, so its sender stays unknown.
    let senders = [...this.#relays].filter(([member]) => member !== to);
    let isFirst = true;
    const whenOpen = (): Promise<void> =>
      new Promise((resolve) => {
        const pass = (): void => {
          if (senders.some(([from]) => this.#cut(from, to))) return;
          this.#waiting.delete(pass);
          resolve();
        };
        this.#waiting.add(pass);
        pass();
      });
    const onward: RelayRules['onward'] = (chunk) => {
      const sender = isFirst ? senders.find(([, { address }]) => chunk.includes(address)) : undefined;
      if (sender !== undefined) senders = [sender];
      isFirst = false;
      return { due: whenOpen() };
    };
    return { onward, back: () => ({ due: whenOpen() }), closing: whenOpen };
  }
}
