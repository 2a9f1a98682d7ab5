/**
 * Finds members whose address has changed.
 *
 * Normally a member announces its new address by connecting to the others. If two members have both moved, neither can
 * reach the other. So a member without a leader asks every reachable member, and the `locate` callback, for the current
 * addresses.
 */
import { messageOf } from '@quorate/common/message-of';
import type { PeerAddress, Tracer } from '@quorate/io';
import { clearTimer, nodePlatform, realSetTimeout } from '@quorate/io/node';
import { type Driver, decodePeerView } from '@quorate/replica';
import { queryPeer, type Transport } from '@quorate/transport/tcp';
import { memberAddresses } from './arguments/cluster.js';
import type { OpenOptions } from './arguments/options.js';

const CHECK_INTERVAL_MS = 500;
const ASK_TIMEOUT_MS = 1_000;

export interface PeerFinderOptions extends Pick<OpenOptions, 'locate'> {
  readonly clusterId: number;
  readonly transport: Transport;
  readonly trace: Tracer;
}

export class PeerFinder {
  readonly #driver: Driver;
  readonly #options: PeerFinderOptions;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  /**
   * True if there was no leader at the previous check. Addresses are looked up only if two checks in a row find no
   * leader, so a normal election does not trigger a lookup.
   */
  #wasLeaderless = false;

  constructor(driver: Driver, options: PeerFinderOptions) {
    this.#driver = driver;
    this.#options = options;
  }

  /** Starts a periodic check that looks up peer addresses whenever no leader is known. Runs until close(). */
  watch(): void {
    if (this.#isClosed) return;
    this.#timer = realSetTimeout(() => {
      void this.#check().then(() => this.watch());
    }, CHECK_INTERVAL_MS).unref();
  }

  close(): void {
    this.#isClosed = true;
    clearTimer(this.#timer);
  }

  async #check(): Promise<void> {
    const { replica } = this.#driver;
    const wasLeaderless = this.#wasLeaderless;
    this.#wasLeaderless = replica.hasLostLeader;
    if (!this.#wasLeaderless || !wasLeaderless) return;
    const found = await Promise.all([this.#locate(), ...replica.peers.map((peer) => this.#ask(peer))]);
    if (!this.#isClosed) this.#driver.learnAddresses(found.flat());
  }

  async #ask({ address }: PeerAddress): Promise<readonly PeerAddress[]> {
    try {
      const view = decodePeerView(
        await queryPeer(nodePlatform, address, 0, ASK_TIMEOUT_MS, undefined, this.#options.transport),
      );
      if (!view.isMember || view.clusterId !== this.#options.clusterId) return [];
      return view.members.flatMap((member) =>
        member.address === undefined ? [] : [{ id: member.id, address: member.address }],
      );
    } catch {
      // The query failed, so this peer contributes no addresses.
      return [];
    }
  }

  async #locate(): Promise<readonly PeerAddress[]> {
    try {
      const members = memberAddresses(
        'the result of locate',
        (await this.#options.locate?.(this.#options.clusterId)) ?? [],
      );
      return members.map(({ id, peerAddress: address }) => ({ id, address }));
    } catch (error) {
      this.#options.trace.event('locate-failed', { reason: messageOf(error) });
      return [];
    }
  }
}
