/**
 * Detects split brain: this member runs as a single-member cluster while it is still a member of an older cluster.
 *
 * This can happen if a member loses its data folder, cannot reach its peers, and creates a new cluster. When the peers return, the old and
 * the new cluster would both serve clients. The check looks for a peer that has a different cluster id but lists this member's name or
 * address. A member without join addresses has nobody to ask, so it checks whether members of another cluster keep dialling it.
 *
 * A member that detects this conflict reports that it is not ready. Only single-member clusters run the check. Otherwise an outsider could
 * take a larger, working cluster out of service with a false report.
 */
import type { Member, MemberStatus } from '@quorate/replica';
import type { TraceEventName } from '@quorate/replica/internal';
import { type MemberAccess, statusAt } from '../http-api/member-status.js';
import type { Log } from './log.js';
import type { TraceSink } from './trace-log.js';

export interface FormerClusterOptions {
  readonly member: Member;
  /** The join addresses. */
  readonly addresses: readonly string[];
  readonly callers: ForeignCallers;
  readonly access: MemberAccess;
  readonly log: Log;
  /** Reports the result of the check. `reason` describes the conflict with an older cluster, and is undefined if there is no conflict. */
  readonly claimed: (reason: string | undefined) => void;
}

const ROUND_MS = 2000;
const ATTEMPT_TIMEOUT_MS = 1000;

/** Time for which a call from another cluster counts. A refused member dials again about once a second. */
const CALL_COUNTS_MS = 5000;
const FOREIGN_CALL: TraceEventName = 'network.other-cluster';

/** Learns from the member's trace whether another cluster dials this member's peer address. */
export class ForeignCallers implements TraceSink {
  #clusterId = '';
  #lastMs = Number.NEGATIVE_INFINITY;

  event(name: string, data: Readonly<Record<string, unknown>>): void {
    if (name !== FOREIGN_CALL) return;
    this.#clusterId = String(data['clusterId']);
    this.#lastMs = performance.now();
  }

  /** Describes the conflict if another cluster has recently dialled this member. Otherwise returns undefined. */
  claimOn({ name, clusterId }: MemberStatus): string | undefined {
    if (performance.now() - this.#lastMs > CALL_COUNTS_MS) return undefined;
    return `${name} is a cluster of its own, ${clusterId}, and cluster ${this.#clusterId} dials its peer address`;
  }
}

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
    if (this.#isOver) return;
    void this.#look().finally(() => {
      if (!this.#isOver) this.#timer = setTimeout(() => this.watch(), ROUND_MS).unref();
    });
  }

  close(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    const { member, addresses, callers, access, log, claimed } = this.#options;
    const own = member.cluster.status();
    const isAlone = own.members.length <= 1;
    const statuses = isAlone ? await statusesAt(addresses, access) : [];
    if (this.#isOver) return;
    const listed = statuses.map((other) => other && claimOf(own, other)).find((claim) => claim !== undefined);
    const dialled = isAlone && addresses.length === 0 ? callers.claimOn(own) : undefined;
    const reason = listed ?? dialled;
    if (reason === this.#reason) return;
    this.#reason = reason;
    claimed(reason);
    if (reason === undefined) log.info('no other cluster lists this member any more');
    else
      log.error(
        { keys: own.keys, revision: own.revision },
        `${reason}. ${listed === undefined ? DIALLED_ADVICE : ADVICE}`,
      );
  }
}

const ADVICE =
  'This member reports that it is not ready, so that load balancers avoid it. Save its data if you need it (quorate snapshot save), ' +
  'stop this member, empty its data folder and start it again: it joins the others';

const DIALLED_ADVICE =
  'This member reports that it is not ready, so that load balancers avoid it. If the other cluster is obsolete, stop its members. ' +
  "Otherwise save this member's data if you need it (quorate snapshot save), and start this member with an empty data folder and " +
  'with the other members in SERVICE_RAFT_JOIN_ADDR';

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
