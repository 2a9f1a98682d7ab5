/**
 * Bootstraps a member of a static cluster from an empty data directory. All members are given the same list of names and peer URLs, as with
 * etcd's `--initial-cluster`.
 *
 * Creating the cluster needs a majority, so members that start together must wait for each other. Each member polls the others for their
 * views of the cluster, and answers their polls meanwhile. may-bootstrap.ts evaluates the responses.
 */
import type { Clock, PeerAddress, Tracer } from '../../seams/index.js';
import type { Identity } from '../../wal/identity.js';
import { failure } from '../common/failure.js';
import { dialAddress } from '../members/peer-urls.js';
import type { PeerView } from '../members/peer-view.js';
import {
  type Booting,
  type BootstrapList,
  type Consulted,
  type Membership,
  type Question,
  StartRefused,
} from './boot-steps.js';
import { commonBootstrapBatch, type FoundingMember } from './bootstrap.js';
import { mayBootstrap } from './may-bootstrap.js';
import { judgeJoining, type Verdict } from './static-bootstrap.js';

/** Timeouts and pauses used while creating or joining a static cluster, in milliseconds. */
export interface BootstrapTimes {
  /** How long to wait for every member to answer. After that, responses from a majority are enough. */
  readonly lastCallMs: number;
  /** How long to keep retrying while the cluster reports that it has not added this member. */
  readonly joinLastCallMs: number;
  /** How long to wait for any response from the cluster being joined. */
  readonly joinTimeoutMs: number;
  /**
   * How long to trust a member list returned by the `join` callback. The list can go stale, because members may restart elsewhere with new
   * data directories.
   */
  readonly listTimeoutMs: number;
  /** Initial backoff between rounds of queries. Grows up to `pauseMaxMs`. */
  readonly pauseMs: number;
  readonly pauseMaxMs: number;
}

export const BOOTSTRAP_TIMES: BootstrapTimes = {
  lastCallMs: 1_000,
  joinLastCallMs: 2_000,
  joinTimeoutMs: 30_000,
  listTimeoutMs: 10_000,
  pauseMs: 50,
  pauseMaxMs: 500,
};

const PAUSE_FACTOR = 1.5;

interface ListedOptions {
  readonly times: Partial<BootstrapTimes> | undefined;
  /** True if the data directory records an earlier membership. */
  readonly hasBelonged: boolean;
  /** True if the `join` callback supplied the list. */
  readonly isFromJoin?: boolean;
}

interface ListedSeams {
  readonly clock: Clock;
  readonly trace: Tracer;
}

/**
 * Creates or joins a cluster with the listed members. Throws StartRefused if this member must not start.
 *
 * A member list that came from the `join` callback can go stale. In that case this function returns undefined, and the caller requests a
 * new list.
 */
export function* meetListed(
  seams: ListedSeams,
  identity: Identity,
  { clusterId, members, state }: BootstrapList,
  { times: otherTimes, hasBelonged, isFromJoin = false }: ListedOptions,
): Booting<Membership | undefined> {
  const times = { ...BOOTSTRAP_TIMES, ...otherTimes };
  const self = members.find(({ name }) => name === identity.name);
  if (self === undefined) {
    const reason = `couldn't find local name "${identity.name}" in the initial cluster configuration`;
    throw new StartRefused(failure('invalid-argument', 'invalid', reason));
  }
  const others = members.filter(({ id }) => id !== self.id).map(toPeer);
  if (state === 'existing') {
    const plan = { peerUrls: self.peerUrls, listed: members.map(({ peerUrls }) => peerUrls) };
    // Report cluster id 0 to the peers, which means that this member is joining a cluster rather than creating one.
    const question = { others, about: 0, own: viewOf(0, self.id) };
    const joining = yield* consult(seams, times, question, (views, elapsedMs) =>
      judgeJoining(plan, views, elapsedMs >= times.joinLastCallMs),
    );
    const { memberId } = joining;
    const peers = joining.members.filter(({ id }) => id !== memberId).map(toPeer);
    const joined = { ...identity, clusterId: joining.clusterId, memberId };
    return { identity: joined, batch: undefined, peers, isListed: true };
  }
  const plan = { clusterId, memberId: self.id, size: members.length };
  const question = { others, about: self.id, own: viewOf(clusterId, self.id) };
  const isMet = yield* consult(seams, times, question, (views, elapsedMs, isRefused): Verdict<boolean> => {
    const isLastCall = elapsedMs >= times.lastCallMs;
    const verdict = mayBootstrap({ kind: 'listed', ...plan, views, isLastCall, isRefused }, hasBelonged);
    if (verdict.kind === 'go') return { kind: 'go', value: true };
    const isOutdated = verdict.kind === 'wait' && isFromJoin && elapsedMs >= times.listTimeoutMs;
    return isOutdated ? { kind: 'go', value: false } : verdict;
  });
  if (!isMet) return undefined;
  const founder = { ...identity, clusterId, memberId: self.id };
  return { identity: founder, batch: commonBootstrapBatch(members), peers: [], isListed: true };
}

function viewOf(clusterId: number, memberId: number): PeerView {
  return { isMember: false, clusterId, memberId, members: [], isRemoved: false };
}

/** Polls the other members until their responses determine whether this member may start. */
function* consult<T>(
  { clock, trace }: ListedSeams,
  times: BootstrapTimes,
  question: Question,
  judge: (views: readonly PeerView[], elapsedMs: number, isRefused: boolean) => Verdict<T>,
): Booting<T> {
  const begunMs = clock.nowMs();
  const isJoining = question.own.clusterId === 0;
  // Keep each peer's latest response across polling rounds. A peer closes its port briefly while it starts, so it may miss a later round.
  const views = new Map<number, PeerView>();
  const refusing = new Set<number>();
  let lastReason = '';
  for (let pauseMs = 0; ; pauseMs = nextPause(pauseMs, times)) {
    const consulted = (yield { kind: 'consult', pauseMs, ...question }) as Consulted;
    for (const id of consulted.refusing ?? []) refusing.add(id);
    for (const [id, view] of consulted.views) {
      views.set(id, view);
      refusing.delete(id);
    }
    const elapsedMs = clock.nowMs() - begunMs;
    const verdict = judge([...views.values()], elapsedMs, refusing.size > 0);
    if (verdict.kind === 'go') return verdict.value;
    if (verdict.kind === 'refuse') throw new StartRefused(verdict.reason);
    const { problems } = consulted;
    if (isJoining && views.size === 0 && elapsedMs >= times.joinTimeoutMs) {
      throw new StartRefused(`cannot fetch cluster info from peer urls: ${problems}`);
    }
    if (lastReason !== verdict.reason) trace.event('waiting-for-members', { reason: verdict.reason, problems });
    lastReason = verdict.reason;
  }
}

function nextPause(pauseMs: number, times: BootstrapTimes): number {
  return pauseMs === 0 ? times.pauseMs : Math.min(pauseMs * PAUSE_FACTOR, times.pauseMaxMs);
}

/** The address at which to dial a member, taken from its first peer URL. */
function toPeer({ id, peerUrls }: Pick<FoundingMember, 'id' | 'peerUrls'>): PeerAddress {
  return { id, address: dialAddress(peerUrls[0] ?? '') ?? '' };
}
