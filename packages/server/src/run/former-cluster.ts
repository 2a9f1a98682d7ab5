/**
 * Detects split brain: this member runs as a single-member cluster while it is still a member of an older cluster.
 *
 * This can happen if a member loses its data folder, cannot reach its peers, and creates a new cluster. When the peers return, the old and
 * the new cluster would both serve clients. The check looks for a peer that has a different cluster id but lists this member's name or
 * address.
 *
 * A member that detects this conflict reports that it is not ready. Only single-member clusters run the check. Otherwise an outsider could
 * take a larger, working cluster out of service with a false report.
 */
import type { Member, MemberStatus } from '@quorate/replica';
import { type MemberAccess, statusAt } from '../http-api/member-status.js';
import type { Log } from './log.js';

export interface FormerClusterOptions {
  readonly member: Member;
  /** The join addresses. */
  readonly addresses: readonly string[];
  readonly access: MemberAccess;
  readonly log: Log;
  /** Reports the result of the check. `reason` describes the conflict with an older cluster, and is undefined if there is no conflict. */
  readonly claimed: (reason: string | undefined) => void;
}

const ROUND_MS = 2000;
const ATTEMPT_TIMEOUT_MS = 1000;

export class FormerCluster {
  readonly #options: FormerClusterOptions;
  #timer: NodeJS.Timeout | undefined;
  #reason: string | undefined;
  #isOver = false;

  constructor(options: FormerClusterOptions) {
    this.#options = options;
  }

  /** Polls the other members immediately and then every ROUND_MS until close(). */
  watch(): void {
    if (this.#isOver || this.#options.addresses.length === 0) return;
    void this.#look().finally(() => {
      if (!this.#isOver) this.#timer = setTimeout(() => this.watch(), ROUND_MS).unref();
    });
  }

  close(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    const { member, addresses, access, log, claimed } = this.#options;
    const own = member.cluster.status();
    const statuses = own.members.length > 1 ? [] : await statusesAt(addresses, access);
    if (this.#isOver) return;
    const reason = statuses.map((other) => other && claimOf(own, other)).find((claim) => claim !== undefined);
    if (reason === this.#reason) return;
    this.#reason = reason;
    claimed(reason);
    if (reason === undefined) log.info('no other cluster lists this member any more');
    else log.error({ keys: own.keys, revision: own.revision }, `${reason}. ${ADVICE}`);
  }
}

const ADVICE =
  'This member reports that it is not ready, so that load balancers avoid it. Save its data if you need it (quorate snapshot save), ' +
  'stop this member, empty its data folder and start it again: it joins the others';

/** Describes the conflict if `other` belongs to a different cluster that lists this member. Otherwise returns undefined. */
export function claimOf(own: MemberStatus, other: MemberStatus): string | undefined {
  const self = own.members[0];
  if (self === undefined || other.clusterId === own.clusterId) return undefined;
  const listed = other.members.find(({ name, peerAddress }) => name === self.name || peerAddress === self.peerAddress);
  if (listed === undefined) return undefined;
  return (
    `${self.name} (${self.peerAddress}) is a cluster of its own, ${own.clusterId}, and ${other.name} lists it as a member of ` +
    `cluster ${other.clusterId}`
  );
}

/** Fetches the member status from each address. Results are in the order of `addresses`. */
export function statusesAt(
  addresses: readonly string[],
  access: MemberAccess,
): Promise<readonly (MemberStatus | undefined)[]> {
  return Promise.all(addresses.map((address) => statusAt({ address, timeoutMs: ATTEMPT_TIMEOUT_MS, ...access })));
}
