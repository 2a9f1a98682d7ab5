/**
 * Bootstraps a member of a static cluster from an empty data directory. All members are given the same list of names and peer URLs, as with
 * etcd's `--initial-cluster`.
 *
 * Creating the cluster needs a majority, so members that start together must wait for each other. Each member polls the others for their
 * views of the cluster, and responds to their polls meanwhile. may-bootstrap.ts evaluates the responses.
 */
import type { Clock, PeerAddress, Tracer } from '@quorate/io';
import type { Identity } from '@quorate/wal';
import { failure } from '../common/failure.js';
import { dialAddress } from '../members/peer-urls.js';
import { type PeerView, viewOfNewcomer } from '../members/peer-view.js';
import {
  type Booting,
  type BootQuestion,
  type BootstrapList,
  type Consulted,
  type Membership,
  StartRefused,
} from './boot-steps.js';
import { commonBootstrapBatch, type FoundingMember, recordOf } from './bootstrap.js';
import { mayBootstrap } from './may-bootstrap.js';
import type { Restoring } from './restoring.js';
import { type BootstrapVerdict, type Joining, type JoiningPlan, judgeJoining } from './static-bootstrap.js';

/** Timeouts and pauses used while creating or joining a static cluster, in milliseconds. */
export interface BootstrapTimes {
  /** How long to wait for every member to respond. After that, responses from a majority are enough. */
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
/** Interval at which a waiting member logs again why it waits. */
const REMINDER_MS = 4_000;
const UNREACHED =
  'start all members with the same --bootstrap-expect and --join, or --initial-cluster, and the same QUORATE_JOIN_TOKEN. ' +
  'Each must listen on its peer address, not only on loopback, and no firewall may block that port';

/** Settings and facts that affect a bootstrap. */
export interface Founding {
  readonly times: Partial<BootstrapTimes> | undefined;
  /** True if the data directory records an earlier membership. */
  readonly hasBelonged: boolean;
  /** True if the `join` callback supplied the list. */
  readonly isFromJoin?: boolean;
  /** Set if the member restores an existing backup instead of creating an empty cluster. */
  readonly restoring?: Restoring | undefined;
}

interface ListedSeams {
  readonly clock: Clock;
  readonly trace: Tracer;
}

/** The state of one attempt to bootstrap with the members of a static list. */
interface Meeting extends Omit<Founding, 'times'> {
  readonly seams: ListedSeams;
  readonly times: BootstrapTimes;
  readonly identity: Identity;
  readonly list: BootstrapList;
  readonly self: FoundingMember;
  readonly question: BootQuestion;
}

/**
 * The result of polling the listed members: a cluster to join, no member has data (`all-empty`), some have bootstrapped (`begun`), or a
 * stale list.
 */
type Met = Joining | 'all-empty' | 'begun' | 'outdated';

/**
 * Creates, restores or joins a cluster with the listed members. Throws StartRefused if this member must not start.
 *
 * A member list that came from the `join` callback can go stale, and so can the peers' responses during a restore. In these cases this
 * function returns undefined, and the caller starts over.
 */
export function* meetListed(
  seams: ListedSeams,
  identity: Identity,
  list: BootstrapList,
  founding: Founding,
): Booting<Membership | undefined> {
  const { clusterId, members, state } = list;
  const times = { ...BOOTSTRAP_TIMES, ...founding.times };
  const self = members.find(({ name }) => name === identity.name);
  if (self === undefined) {
    const reason = `couldn't find local name "${identity.name}" in the initial cluster configuration`;
    throw new StartRefused(failure('invalid-argument', 'invalid', reason));
  }
  const others = members.filter(({ id }) => id !== self.id).map(toPeer);
  if (state === 'existing') {
    // Report cluster id 0 to the peers, which means that this member is joining a cluster rather than creating one.
    const question = { others, about: 0, own: viewOfNewcomer(0, self.id) };
    const joining = yield* consult(seams, times, question, (views, elapsedMs) =>
      judgeJoining(joiningPlan(self, list), views, elapsedMs >= times.joinLastCallMs),
    );
    return joined(identity, joining);
  }
  const question = { others, about: self.id, own: viewOfNewcomer(clusterId, self.id) };
  const meeting = { ...founding, seams, times, identity, list, self, question };
  // A member that will refuse to bootstrap must not respond as empty first, or another member would count it towards a majority.
  if (others.length > 0 && founding.restoring === undefined) yield { kind: 'before-bootstrap', isAlone: false };
  const met = yield* awaitListed(meeting);
  if (met === 'outdated') return undefined;
  if (typeof met === 'object') return joined(identity, met);
  if (met === 'all-empty' && founding.restoring !== undefined) {
    const hasBackup = yield* founding.restoring.hasBackup();
    if (hasBackup === undefined) return undefined;
    const turn = hasBackup ? yield* awaitRestore(meeting) : undefined;
    // Reuse the member list. Fetching a new one would take long, because a restored member has no leader until the others join.
    if (turn === 'begun') return yield* meetListed(seams, identity, list, founding);
    if (turn === 'outdated') return undefined;
    const restorer = { ...identity, memberId: self.id };
    if (hasBackup) return yield* founding.restoring.restore(restorer, members.map(recordOf), question.own);
  }
  yield { kind: 'before-bootstrap', isAlone: others.length === 0 };
  const founder = { ...identity, clusterId, memberId: self.id };
  return { identity: founder, batch: commonBootstrapBatch(members), peers: [], isListed: true };
}

/** Waits until this member may bootstrap, or until another listed member has restored the cluster. */
function awaitListed(meeting: Meeting): Booting<Met> {
  const { seams, times, list, self, question, hasBelonged, restoring } = meeting;
  const plan = { clusterId: list.clusterId, memberId: self.id, size: list.members.length };
  // A restored cluster has the list's member ids under another cluster id.
  const isRestored = ({ isMember, clusterId, memberId }: PeerView): boolean =>
    isMember && clusterId !== list.clusterId && list.members.some(({ id }) => id === memberId);
  return consult(seams, times, question, (views, elapsedMs, isRefused): BootstrapVerdict<Met> => {
    const isLastCall = elapsedMs >= times.lastCallMs;
    if (restoring !== undefined && !hasBelonged && views.some(isRestored)) {
      const isComplete = isLastCall || views.length === question.others.length;
      return unlessOutdated(meeting, elapsedMs, judgeJoining(joiningPlan(self, list), views, isComplete));
    }
    const verdict = mayBootstrap({ kind: 'listed', ...plan, views, isLastCall, isRefused }, hasBelonged);
    if (verdict.kind !== 'go') return unlessOutdated(meeting, elapsedMs, verdict);
    return { kind: 'go', value: views.some(({ isMember }) => isMember) ? 'begun' : 'all-empty' };
  });
}

/**
 * Returns `all-empty` only at the first member of the list, which restores. The others wait until that member is done. Unlike a bootstrap, a
 * restore needs a response from every listed member, because a silent one may have newer data than the backup.
 */
function awaitRestore(meeting: Meeting): Booting<Met> {
  const { seams, times, list, self, question } = meeting;
  const [first] = list.members.map(({ name }) => name).toSorted();
  return consult(seams, times, question, (views, elapsedMs): BootstrapVerdict<Met> => {
    if (views.some(({ isMember }) => isMember)) return { kind: 'go', value: 'begun' };
    const isEmpty = (id: number): boolean =>
      id === self.id || views.some((view) => view.memberId === id && view.clusterId === list.clusterId);
    const missing = list.members.filter(({ id }) => !isEmpty(id)).map(({ name }) => name);
    if (missing.length === 0 && self.name === first) return { kind: 'go', value: 'all-empty' };
    const reason =
      missing.length === 0
        ? `member ${first} restores the cluster from its backup`
        : `a restore from the backup needs all listed members: waiting for ${missing.join(', ')}`;
    return unlessOutdated(meeting, elapsedMs, { kind: 'wait', reason });
  });
}

function unlessOutdated(
  { isFromJoin = false, times }: Meeting,
  elapsedMs: number,
  verdict: BootstrapVerdict<Met>,
): BootstrapVerdict<Met> {
  const isOutdated = verdict.kind === 'wait' && isFromJoin && elapsedMs >= times.listTimeoutMs;
  return isOutdated ? { kind: 'go', value: 'outdated' } : verdict;
}

function joiningPlan(self: FoundingMember, { members }: BootstrapList): JoiningPlan {
  return { peerUrls: self.peerUrls, listed: members.map(({ peerUrls }) => peerUrls) };
}

function joined(identity: Identity, { clusterId, memberId, members }: Joining): Membership {
  const peers = members.filter(({ id }) => id !== memberId).map(toPeer);
  return { identity: { ...identity, clusterId, memberId }, batch: undefined, peers, isListed: true };
}

/** Polls the other members until their responses determine whether this member may start. */
function* consult<T>(
  { clock, trace }: ListedSeams,
  times: BootstrapTimes,
  question: BootQuestion,
  judge: (views: readonly PeerView[], elapsedMs: number, isRefused: boolean) => BootstrapVerdict<T>,
): Booting<T> {
  const begunMs = clock.nowMs();
  const isJoining = question.own.clusterId === 0;
  // Keep each peer's latest response across polling rounds. A peer closes its port briefly while it starts, so it may miss a later round.
  const views = new Map<number, PeerView>();
  const refusing = new Set<number>();
  let lastReason = '';
  let remindedMs = 0;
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
    const isDue = elapsedMs - remindedMs >= REMINDER_MS;
    if (isDue) remindedMs = elapsedMs;
    const isAmiss =
      problems !== '' || [...views.values()].some(({ clusterId }) => clusterId !== question.own.clusterId);
    if (isDue || lastReason !== verdict.reason)
      trace.event('waiting-for-members', {
        reason: verdict.reason,
        problems,
        ...(isDue && isAmiss && { advice: UNREACHED }),
      });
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
