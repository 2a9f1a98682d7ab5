/**
 * Checks a running member every few seconds and logs problems that its operator must solve: a full store, a dead
 * follower, no leader, a second process on a copy of a data directory. Each line has the reason and advice. Another
 * line follows when the problem is over.
 */

import type { HistogramSnapshot, Member, MemberInfo, MemberStatus } from '@quorate/member';
import { memberIdText } from '../common/member-id.js';
import { commitProblems, FREE_SPACE_REMEDY, LOST_MAJORITY_REMEDY, SLOW_DISK_REMEDY } from '../common/problems.js';
import { fetchMemberStatus, type MemberCredentials } from '../http-api/member-status.js';
import type { Log } from './log.js';

const CHECK_INTERVAL_MS = 3_000;
/** Time without a leader before a warning. An election takes much less. */
const NO_LEADER_MS = 10_000;
/** Warn about a follower that is silent for this long, or for two election timeouts if that is longer. */
const SILENT_MS = 5_000;
/** Interval between repeated warnings that nothing can be written. */
const REPEAT_MS = 60_000;
/** Time limit for another member's response. */
const STATUS_TIMEOUT_MS = 2_000;

const COPIED_DIRECTORY_ADVICE =
  'If not, two processes are running on copies of one data directory: stop one of them, ' +
  'and restart it with an empty directory and a unique name';
const MOVED_MEMBER_ADVICE = `no action is needed if the member has moved. ${COPIED_DIRECTORY_ADVICE}`;
const MORE_MEMORY = 'raise QUORATE_QUOTA (--quota, or --quota-backend-bytes of quorate-etcd)';
const MORE_HEAP =
  'increase the JavaScript heap available for keys and leases (NODE_OPTIONS=--max-old-space-size=MEGABYTES)';
/**
 * Fraction of the quota used to guess why the no-space alarm fired. If the store uses less than this fraction, the
 * cause must be a full JavaScript heap and not the quota.
 */
const HEAP_FULL_QUOTA_FRACTION = 0.8;
const UNREACHABLE_ADVICE =
  'check that this address is correct, that the other members resolve its name to this machine, ' +
  'and that no firewall blocks connections';
const LOST_MAJORITY = `start the others again. ${LOST_MAJORITY_REMEDY}`;

export interface HealthMonitorOptions {
  readonly electionMs: number;
  /** The host:port at which the other members reach this member's Raft transport. */
  readonly peerAddress: string;
  readonly access?: MemberCredentials;
  readonly nowMs?: () => number;
  /** Fetches the status of the member at an HTTP address. Resolves with undefined if the member does not respond. */
  readonly ask?: (address: string) => Promise<MemberStatus | undefined>;
}

/** A sample of the member's counters, taken during one periodic check. */
interface Sample {
  readonly atMs: number;
  readonly bytesReceived: Readonly<Record<number, number>>;
  readonly acknowledgements: Readonly<Record<number, number>>;
  /** Ids of the members that accept this member's connections. */
  readonly connectedPeers: readonly number[];
  readonly syncs: HistogramSnapshot;
  readonly term: number;
}

/** Tracks how long a follower has been silent. */
interface Silence {
  readonly count: number | undefined;
  readonly sinceMs: number;
  readonly isLogged: boolean;
}

export class HealthMonitor {
  readonly #member: Member;
  readonly #log: Log;
  readonly #options: HealthMonitorOptions;
  readonly #nowMs: () => number;
  readonly #fetchStatus: NonNullable<HealthMonitorOptions['ask']>;
  /** Last activity of each follower, by id. Empty unless this member is the leader. */
  readonly #followers = new Map<number, Silence>();
  #lastSample: Sample | undefined;
  #isFull = false;
  /** Time at which the disk was last seen to be slow. Undefined once its recovery is logged. */
  #slowAtMs: number | undefined;
  /** The last warning that no write commits. Undefined once the recovery is logged. */
  #stall: { readonly atMs: number; readonly advice: string; readonly commitIndex: number } | undefined;
  #leaderlessSince: Sample | undefined;
  #noLeaderWarnedAtMs = -Infinity;
  #addresses: ReadonlyMap<number, string> = new Map();

  constructor(member: Member, log: Log, options: HealthMonitorOptions) {
    this.#member = member;
    this.#log = log;
    this.#options = options;
    this.#nowMs = options.nowMs ?? ((): number => performance.now());
    this.#fetchStatus =
      options.ask ?? ((address) => fetchMemberStatus({ address, timeoutMs: STATUS_TIMEOUT_MS, ...options.access }));
  }

  /** Runs one round of checks. Must be called every CHECK_INTERVAL_MS. */
  check(): void {
    const status = this.#member.cluster.status();
    const { peerBytesReceived: received, walSyncSeconds: syncs, ...metrics } = this.#member.metrics();
    const { peerAcknowledgements: acknowledgements = {}, peers = [] } = metrics;
    const reached = peers.filter(({ isConnected }) => isConnected).map(({ id }) => id);
    const sample: Sample = {
      atMs: this.#nowMs(),
      bytesReceived: received,
      acknowledgements,
      connectedPeers: reached,
      syncs,
      term: status.term,
    };

    this.#checkQuota(status);
    this.#checkDisk(status, sample);
    this.#checkCommits(status, sample);
    this.#checkLeader(status, sample);
    if (status.role === 'leader') this.#checkFollowers(status, sample);
    else this.#followers.clear();
    this.#checkAddresses(status);
    this.#lastSample = sample;
  }

  #checkQuota({ alarms, storeBytes, quotaBytes }: MemberStatus): void {
    const isFull = alarms.some(({ alarm }) => alarm === 'no-space');
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    const sizes = { storeBytes, quotaBytes };
    if (!isFull) this.#log.info(sizes, 'the store has free space again');
    else {
      // If the store refuses writes although it is well below its quota, the JavaScript heap is full. The key tree and
      // leases live on that heap, which has its own limit.
      const more = storeBytes < HEAP_FULL_QUOTA_FRACTION * quotaBytes ? MORE_HEAP : MORE_MEMORY;
      const advice = `${FREE_SPACE_REMEDY}, or ${more}`;
      this.#log.warn({ ...sizes, advice }, 'the store has reached its quota: writes that need more memory are refused');
    }
  }

  /** A throttled volume is fast now and then, so a recovery counts only after REPEAT_MS. */
  #checkDisk({ slowSyncMs: syncMs }: MemberStatus, { atMs }: Sample): void {
    if (syncMs !== undefined) {
      if (this.#slowAtMs === undefined) this.#log.warn({ syncMs, advice: SLOW_DISK_REMEDY }, 'the disk is slow');
      this.#slowAtMs = atMs;
    } else if (atMs - (this.#slowAtMs ?? Infinity) >= REPEAT_MS) {
      this.#log.info('the disk is fast again');
      this.#slowAtMs = undefined;
    }
  }

  #checkCommits(status: MemberStatus, { atMs }: Sample): void {
    const { commitIndex, commitStall } = status;
    if (this.#stall !== undefined && commitIndex > this.#stall.commitIndex) {
      this.#log.info('writes commit again');
      this.#stall = undefined;
    }

    const advice = commitProblems([status])[0]?.remedy;
    if (advice === undefined || (advice === this.#stall?.advice && atMs - this.#stall.atMs < REPEAT_MS)) return;
    this.#log.warn({ ...commitStall, advice }, 'no write commits, although a majority responds');
    this.#stall = { atMs, advice, commitIndex };
  }

  /** Warns about silent followers. A healthy follower responds several times per election timeout. */
  #checkFollowers({ id: own, members }: MemberStatus, { atMs, acknowledgements }: Sample): void {
    const silentMs = Math.max(SILENT_MS, 2 * this.#options.electionMs);
    for (const { id, name, peerAddress } of members) {
      const count = acknowledgements[id];
      const known = this.#followers.get(id);
      const about = { name, id: memberIdText(id), peerAddress };

      if (known === undefined || known.count !== count) {
        this.#followers.set(id, { count, sinceMs: atMs, isLogged: false });
        if (known?.isLogged === true) this.#log.info(about, 'a member answers again');
      } else if (id !== own && !known.isLogged && atMs - known.sinceMs >= silentMs) {
        this.#followers.set(id, { ...known, isLogged: true });
        const advice =
          'check that the member is running and reachable; if it is lost for good, use quorate member remove';
        this.#log.warn({ ...about, advice }, 'a member does not answer');
      }
    }
  }

  #checkLeader(status: MemberStatus, sample: Sample): void {
    if (status.leaderId !== 0 || status.role === 'removed') {
      if (this.#noLeaderWarnedAtMs > -Infinity) {
        this.#log.info({ leader: memberIdText(status.leaderId) }, 'there is a leader again');
      }
      this.#leaderlessSince = undefined;
      this.#noLeaderWarnedAtMs = -Infinity;
      return;
    }

    const since = (this.#leaderlessSince ??= this.#lastSample ?? sample);
    const lastedMs = sample.atMs - since.atMs;
    // A member that has heard from nobody since its start probably has a wrong address, and its operator is watching.
    const limitMs = Object.values(sample.bytesReceived).some((bytes) => bytes > 0) ? NO_LEADER_MS : SILENT_MS;
    if (lastedMs < limitMs || sample.atMs - this.#noLeaderWarnedAtMs < REPEAT_MS) return;

    this.#noLeaderWarnedAtMs = sample.atMs;
    void this.#diagnoseNoLeader(status, since, sample);
  }

  async #diagnoseNoLeader(status: MemberStatus, since: Sample, sample: Sample): Promise<void> {
    const previous = this.#lastSample?.bytesReceived;
    const responses = await Promise.all(othersOf(status).map(({ clientAddress }) => this.#fetchStatus(clientAddress)));
    // Skip the warning if a leader was elected while the status requests were in flight.
    if (this.#leaderlessSince !== since) return;

    // A stale DNS name may lead to a member of another cluster.
    const statusWithLeader = responses.find(
      (response) => response?.clusterId === status.clusterId && response.leaderId !== 0,
    );
    if (statusWithLeader !== undefined) {
      this.#logIsolation(status, statusWithLeader);
      return;
    }

    // Members send to each other at least once in two election timeouts, which can be longer than the time since the
    // last check.
    const earlier = 2 * this.#options.electionMs > CHECK_INTERVAL_MS ? since.bytesReceived : previous;
    const running = status.members.filter(
      ({ id, voter }) => voter && (id === status.id || sample.connectedPeers.includes(id)),
    );
    const unheard = running
      .filter(({ id }) => id !== status.id && sample.bytesReceived[id] === earlier?.[id])
      .map(displayName);

    // A member that has just joined learns the list of members from the leader.
    if (status.members.length === 0 || (unheard.length > 0 && isMajority(running.length, status.members))) {
      const { peerAddress } = this.#options;
      const advice = `other members are running but send nothing to this one, and the cluster may be accepting writes: ${UNREACHABLE_ADVICE}`;
      this.#log.warn({ unheard, peerAddress, advice }, 'no leader has reached this member');
      return;
    }

    // Count a member as reachable only if bytes have arrived from it since the last check. This test works without a
    // leader, because every reachable member sends messages during an election.
    const answering = status.members.filter(({ id }) => sample.bytesReceived[id] !== previous?.[id]).map(displayName);
    const syncMs = meanMs(since.syncs, sample.syncs);
    const { electionMs } = this.#options;
    const advice =
      syncMs !== undefined && syncMs > electionMs / 2
        ? `this member's disk takes ${syncMs} ms to make a write durable, and an election takes about ten times that: ${SLOW_DISK_REMEDY}`
        : isMajority(answering.length + 1, status.members)
          ? "the members can reach each other but cannot elect a leader: check the other members' logs and disk speed"
          : LOST_MAJORITY;

    const seconds = Math.round((sample.atMs - since.atMs) / 1000);
    const seen = { seconds, elections: sample.term - since.term, answering, syncMs };
    this.#log.warn({ ...seen, advice }, 'no leader: nothing can be written');
  }

  /** Logs the likely reason why this member knows no leader although the other members report one. */
  #logIsolation({ id: own }: MemberStatus, { members, leaderId }: MemberStatus): void {
    const { peerAddress } = this.#options;
    const leader = memberIdText(leaderId);
    const known = members.find(({ id }) => id === own)?.peerAddress;

    if (known === undefined) {
      this.#log.error({ leader }, 'this member was removed from its cluster: it can come back with an empty directory');
    } else if (known === peerAddress) {
      this.#log.warn(
        { leader, peerAddress, advice: UNREACHABLE_ADVICE },
        'the other members have a leader and do not reach this member',
      );
    } else {
      const command = `etcdctl member update ${memberIdText(own)} --peer-urls=http://${peerAddress}`;
      const advice = `if this member has moved, run this with the endpoint of another member: ${command}. ${COPIED_DIRECTORY_ADVICE}`;
      this.#log.error({ leader, peerAddress, other: known, advice }, 'the others know this member at another address');
    }
  }

  /**
   * Logs changes to member addresses. A change can mean that someone started a second process on a copy of a member's
   * data directory.
   */
  #checkAddresses({ members }: MemberStatus): void {
    for (const { id, name, peerAddress } of members) {
      const former = this.#addresses.get(id);
      // An embedded store has no peer address until it is first served.
      if (!former || former === peerAddress) continue;
      const about = { name, id: memberIdText(id), from: former, to: peerAddress };
      this.#log.warn({ ...about, advice: MOVED_MEMBER_ADVICE }, 'a member has moved');
    }
    this.#addresses = new Map(members.map(({ id, peerAddress }) => [id, peerAddress]));
  }
}

/** Members other than this one whose HTTP address is known. */
function othersOf({ id: own, members }: MemberStatus): readonly MemberInfo[] {
  return members.filter(({ id, clientAddress }) => id !== own && clientAddress !== '');
}

function displayName({ name, id }: MemberInfo): string {
  return name === '' ? memberIdText(id) : name;
}

function isMajority(count: number, members: readonly MemberInfo[]): boolean {
  return count > members.filter(({ voter }) => voter).length / 2;
}

/** Mean disk sync duration between two checks, or undefined if there were no syncs. */
function meanMs(before: HistogramSnapshot, after: HistogramSnapshot): number | undefined {
  const count = (after.cumulative.at(-1) ?? 0) - (before.cumulative.at(-1) ?? 0);
  return count === 0 ? undefined : Math.round((1000 * (after.sum - before.sum)) / count);
}

/** Checks the member now and every CHECK_INTERVAL_MS until it stops. */
export function startHealthMonitor(member: Member, log: Log, options: HealthMonitorOptions): void {
  const monitor = new HealthMonitor(member, log, options);
  monitor.check();
  const timer = setInterval(() => monitor.check(), CHECK_INTERVAL_MS).unref();
  void member.stopped.then(() => clearInterval(timer));
}
