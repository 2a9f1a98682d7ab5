/**
 * Validates membership requests on the leader, and turns them into configuration changes.
 *
 * The operator chooses a member's name, and the cluster assigns its id once. An instance id identifies a data
 * directory, so a known name with a new instance id is a member that lost its data. That member must not vote as if it
 * still had its log [B35] [B66], so one configuration change removes its old id and adds a new one.
 */

import { pluralize } from '@quorate/common/plural';
import { type ConfigChange, type ConfigState, isLearner, isVoter, type MemberId, majorityOf } from '@quorate/raft';
import { ADDRESS_CHARS_MAX } from '@quorate/transport/wire';
import { type Failure, failure } from '../common/failure.js';
import { memberIdText } from '../common/member-id.js';
import {
  encodeMembers,
  type ListedMember,
  MEMBER_LIST_FULL_BYTES,
  type MemberList,
  NAME_CHARS_MAX,
  type Publication,
} from './member-list.js';
import { dialAddress, orderedPeerUrls, urlsOf } from './peer-urls.js';

export interface AddRequest {
  readonly name: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** Random id of the member's data directory; '' if the caller gives none. */
  readonly instance: string;
  readonly promoteWhenCaughtUp: boolean;
  /** The member's id before its removal, if it rejoins by itself. */
  readonly formerId?: MemberId | undefined;
}

/** A request to add a member by its peer URLs alone, as in etcd. */
export interface AddByUrlsRequest {
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  readonly isStrict?: boolean;
}

/** The leader's view of the membership and of each member's health. */
export interface ClusterView {
  readonly self: MemberId;
  readonly memberList: MemberList;
  readonly config: ConfigState;
  /** True for the leader itself, and for a member that has acknowledged it within an election timeout. */
  isActive(id: MemberId): boolean;
  /** True if the connection to the member broke, and the member has acknowledged nothing since. */
  isUnreachable(id: MemberId): boolean;
  /**
   * True for the leader itself, and for a still connected member that has acknowledged it since the request arrived.
   */
  isUp(id: MemberId): boolean;
  /** Whether the member has the entries that were committed when the request arrived. */
  isCaughtUp(id: MemberId): boolean;
  /** True for the leader itself, and for an active member that has been connected for STABLE_MS. */
  isStable(id: MemberId): boolean;
}

/**
 * With `isStrict`, a change of voters requires that a quorum has been connected for this many milliseconds, as in etcd.
 */
export const STABLE_MS = 5_000;

export type AddPlan =
  | { readonly kind: 'exists'; readonly member: ListedMember }
  | {
      readonly kind: 'change';
      readonly change: ConfigChange;
      readonly member: ListedMember;
      readonly replaces: MemberId | undefined;
    }
  | RefusedPlan;

/**
 * A refused request. `transient` is set if members may yet respond: `new-leader` if a new leader has not heard from
 * them, and `silence` if they have acknowledged nothing since the request arrived.
 */
interface RefusedPlan {
  readonly kind: 'refused';
  readonly failure: Failure;
  readonly transient: TransientCause;
}

export type TransientCause = false | 'new-leader' | 'silence';

/** `newId` is an id that no member has or ever had. */
export function planAdd(view: ClusterView, { formerId = 0, ...request }: AddRequest, newId: MemberId): AddPlan {
  const invalid = validate(request) ?? (view.memberList.isBarred(formerId) ? rejoinRefusal(request.name) : undefined);
  if (invalid !== undefined) return { kind: 'refused', failure: invalid, transient: false };

  const present = view.memberList.byName(request.name);
  if (present !== undefined && isSameDataDirectory(present, request)) return { kind: 'exists', member: present };
  if (present !== undefined && view.isActive(present.id) && !view.isUnreachable(present.id)) {
    return refused('member-exists', `${request.name} is already a member and is running from another data directory`);
  }

  const conflicting = view.memberList.byPeerAddress(request.peerAddress);
  if (conflicting !== undefined && conflicting.name !== request.name) {
    return refused(
      'member-exists',
      `peer address ${request.peerAddress} is already used by member ${conflicting.name}`,
    );
  }
  if (present === undefined && isFull(view)) return MEMBER_LIST_FULL;

  const member: ListedMember = {
    id: newId,
    ...request,
    peerUrls: urlsOf(request.peerAddress),
    clientUrls: urlsOf(request.clientAddress),
  };
  return planJoining(view, member, present?.id);
}

/** Adds `member` as a learner, and removes the member that it replaces in the same change. */
export function planJoining(view: ClusterView, member: ListedMember, replaces: MemberId | undefined): AddPlan {
  const change: ConfigChange = {
    changes: [
      ...(replaces === undefined ? [] : [{ type: 'remove' as const, member: replaces }]),
      { type: 'add-learner', member: member.id },
    ],
    transition: 'auto',
    context: encodeMembers([member]),
  };
  const unsafe = replaces === undefined ? undefined : checkQuorum(view, replaces);
  return unsafe ?? { kind: 'change', change, member, replaces };
}

function rejoinRefusal(name: string): Failure {
  const message =
    `${name} was removed by an operator. A member can rejoin automatically only if it was removed for being absent ` +
    'or with `quorate member remove --rejoin`. To add this member again, empty its data directory';
  return failure('invalid-argument', 'invalid', message);
}

/**
 * Plans adding a member by its peer URLs, under etcd's rules. In etcd a voter counts towards the quorum as soon as it
 * is added, so the running voters must form the new quorum without it. The exception is the second member of a cluster.
 * Here the member joins as a learner and is promoted when it has caught up, so writes never wait for its first start.
 */
export function planAddByUrls(
  view: ClusterView,
  request: AddByUrlsRequest,
  newId: MemberId,
  learnersMax: number,
): AddPlan {
  const peerUrls = orderedPeerUrls(request.peerUrls);
  const peerAddress = dialAddress(peerUrls?.[0] ?? '');
  if (peerUrls === undefined || peerAddress === undefined) return invalidUrls(request.peerUrls);

  const unsafe = checkQuorumAfterAdd(view, request);
  // Report an unhealthy cluster before a duplicate URL, as etcd does.
  if (unsafe !== undefined && request.isStrict === true) return unsafe;
  const conflicting = view.memberList.byPeerUrls(peerUrls);
  if (conflicting !== undefined) {
    return refused(
      'member-exists',
      `member ${memberIdText(conflicting.id)} already uses one of the peer URLs ${peerUrls.join(',')}`,
    );
  }
  if (unsafe !== undefined) return unsafe;

  const learners = view.config.learners.filter((id) => view.memberList.get(id)?.promoteWhenCaughtUp !== true).length;
  if (request.isLearner && learners >= learnersMax) {
    return refused(
      'too-many-learners',
      `cannot add a learner: the cluster already has ${learners}, and the limit is ${learnersMax}`,
    );
  }
  if (isFull(view)) return MEMBER_LIST_FULL;

  const member: ListedMember = {
    id: newId,
    name: '',
    peerAddress,
    clientAddress: '',
    instance: '',
    promoteWhenCaughtUp: !request.isLearner,
    peerUrls,
    clientUrls: [],
  };
  return planJoining(view, member, undefined);
}

/** Returns the voters, and the learners that are promoted automatically. etcd would count both as voting members. */
function currentAndFutureVoters({ config, memberList }: ClusterView): readonly MemberId[] {
  return [...config.voters, ...config.learners.filter((id) => memberList.get(id)?.promoteWhenCaughtUp === true)];
}

function countStarted(view: ClusterView, ids: readonly MemberId[]): number {
  return ids.filter((id) => view.memberList.get(id)?.name !== '').length;
}

function checkQuorumAfterAdd(
  view: ClusterView,
  { isLearner, isStrict = false }: AddByUrlsRequest,
): RefusedPlan | undefined {
  const voters = currentAndFutureVoters(view);
  if (voters.length === 1 || (isLearner && !isStrict)) return undefined;

  const quorum = majorityOf(voters.length + 1);
  const started = countStarted(view, voters);
  if (!isLearner && started < quorum) {
    return refused(
      'not-enough-started',
      `cannot add a voter: the new quorum would be ${quorum}, but only ${started} of the voters have started`,
    );
  }

  const connected = voters.filter((id) => (isStrict ? view.isStable(id) : view.isActive(id)));
  const up = connected.filter((id) => !view.isUnreachable(id)).length;
  if (up >= quorum) return undefined;

  const since = isStrict ? ` and have been connected for ${STABLE_MS / 1000} s` : '';
  const refusal = refused(
    'unhealthy',
    `cannot add a member: ${quorum} voters are required, but only ${up} are up${since}`,
  );
  // A voter whose link was reset long ago counts once it has acknowledged a new leader.
  return { ...refusal, transient: isStrict && connected.length < quorum ? false : 'new-leader' };
}

export type UpdatePlan = { readonly kind: 'update'; readonly publication: Publication } | RefusedPlan;

/** Plans a change of a member's peer URLs. */
export function planUpdate(view: ClusterView, id: MemberId, urls: readonly string[]): UpdatePlan {
  const peerUrls = orderedPeerUrls(urls);
  const peerAddress = dialAddress(peerUrls?.[0] ?? '');
  if (peerUrls === undefined || peerAddress === undefined) return invalidUrls(urls);
  const member = view.memberList.get(id);
  if (member === undefined) return refused('member-not-found', `no member has the id ${memberIdText(id)}`);
  if (JSON.stringify(peerUrls).length > JSON.stringify(member.peerUrls).length && isFull(view)) return MEMBER_LIST_FULL;
  const conflicting = view.memberList.byPeerUrls(peerUrls, id);
  if (conflicting !== undefined) {
    return refused(
      'member-exists',
      `member ${memberIdText(conflicting.id)} already uses one of the peer URLs ${peerUrls.join(',')}`,
    );
  }
  return { kind: 'update', publication: { id, peerAddress, peerUrls } };
}

const MEMBER_LIST_FULL = refused(
  'configuration-refused',
  `the member list has reached its size limit of ${MEMBER_LIST_FULL_BYTES} bytes: remove members first`,
);

/** Removed ids do not count, because nothing can free their space. */
function isFull({ memberList }: ClusterView): boolean {
  return encodeMembers(memberList.list()).length > MEMBER_LIST_FULL_BYTES;
}

function invalidUrls(urls: readonly string[]): RefusedPlan {
  const message = `invalid peer URLs "${urls.join(',')}": expected http://host:port, without duplicates`;
  return { kind: 'refused', failure: failure('invalid-argument', 'invalid', message), transient: false };
}

export type ChangePlan =
  | { readonly kind: 'done' }
  | { readonly kind: 'change'; readonly change: ConfigChange; readonly event: 'member-promoted' | 'member-removed' }
  /** The leader is to be removed: it hands leadership over first, and the next leader removes it. */
  | { readonly kind: 'hand-over' }
  | RefusedPlan;

export function planPromote(
  view: ClusterView,
  id: MemberId,
  /** The learner's match index and the leader's last index. */
  progress: { readonly match: number; readonly lastIndex: number } | undefined,
  /** If true, promoting a voter is an error instead of a no-op. */
  learnerOnly = false,
): ChangePlan {
  if (view.memberList.get(id) === undefined) {
    return refused('member-not-found', `no member has the id ${memberIdText(id)}`);
  }

  if (isVoter(view.config, id) && !learnerOnly) return { kind: 'done' };
  const isToVote = learnerOnly && currentAndFutureVoters(view).includes(id);
  if (isToVote || !isLearner(view.config, id)) {
    return refused('not-a-learner', `member ${memberIdText(id)} is not a learner`);
  }

  if (progress === undefined || !view.isActive(id) || view.isUnreachable(id) || !isCaughtUp(progress)) {
    return {
      ...refused('member-not-caught-up', `member ${memberIdText(id)} has not caught up with the leader's log`),
      transient: 'new-leader',
    };
  }
  return { kind: 'change', change: singleChange('add-voter', id), event: 'member-promoted' };
}

/** etcd's rule [E34]: a learner that has nine tenths of the leader's log may vote. */
function isCaughtUp(progress: { readonly match: number; readonly lastIndex: number }): boolean {
  return progress.match >= progress.lastIndex * 0.9;
}

/**
 * Plans a member's removal. `isStrict` selects etcd's checks and errors. `context` is the result of removalContext().
 */
export function planRemove(view: ClusterView, id: MemberId, isStrict = false, context?: Uint8Array): ChangePlan {
  if (view.memberList.get(id) === undefined) {
    return refused('member-not-found', `no member has the id ${memberIdText(id)}`);
  }
  if (isVoter(view.config, id)) {
    // A voter that stores nothing may still acknowledge heartbeats.
    const storing = { ...view, isUp: (one: MemberId) => view.isUp(one) && view.isCaughtUp(one) };
    const unsafe = (isStrict ? checkRemoval : checkQuorum)(storing, id);
    if (unsafe !== undefined) return unsafe;
  }
  if (id === view.self) return { kind: 'hand-over' };
  return { kind: 'change', change: singleChange('remove', id, context), event: 'member-removed' };
}

/**
 * Refuses to remove a voter unless a majority of the remaining voters is up, because the cluster could then commit
 * nothing [M3].
 */
function checkQuorum(view: ClusterView, removed: MemberId): RefusedPlan | undefined {
  const voters = view.config.voters.filter((id) => id !== removed);
  if (voters.length === 0) return refused('configuration-refused', 'the last voter cannot be removed');
  const up = voters.filter((id) => view.isUp(id)).length;
  const quorum = majorityOf(voters.length);
  if (up >= quorum) return undefined;
  const message = `only ${up} of the ${voters.length} voters that would remain are up to date and respond, but a quorum requires ${quorum}`;
  return { ...refused('configuration-refused', message), transient: 'silence' };
}

function checkRemoval(view: ClusterView, removed: MemberId): RefusedPlan | undefined {
  const others = currentAndFutureVoters(view).filter((id) => id !== removed);
  const quorum = majorityOf(others.length);
  const started = countStarted(view, others);
  if (started < quorum) {
    const message = `only ${started} of the ${others.length} voters that would remain have started, but a quorum requires ${quorum}`;
    return refused('not-enough-started', message);
  }

  // Removing a voter that is down does not weaken the current quorum.
  const isDown = removed !== view.self && (view.isUnreachable(removed) || !view.isActive(removed));
  const stable = currentAndFutureVoters(view).filter((id) => view.isStable(id)).length;
  if (!isDown && stable - 1 < quorum) {
    const message = `only ${pluralize(stable, 'voter has', 'voters have')} been connected for at least ${STABLE_MS / 1000} s`;
    return refused(
      'unhealthy',
      `cannot remove a voter: ${message}, but ${quorum} connected voters must remain afterwards`,
    );
  }

  const unsafe = checkQuorum(view, removed);
  return unsafe && { ...unsafe, failure: failure('unhealthy', 'rejected', unsafe.failure.message) };
}

function singleChange(
  type: 'add-voter' | 'remove',
  member: MemberId,
  context: Uint8Array = new Uint8Array(0),
): ConfigChange {
  return { changes: [{ type, member }], transition: 'auto', context };
}

function isSameDataDirectory(present: ListedMember, request: AddRequest): boolean {
  if (request.instance === '') return present.peerAddress === request.peerAddress;
  return present.instance === request.instance;
}

const CHARS_MAX = [
  ['name', NAME_CHARS_MAX],
  ['peerAddress', ADDRESS_CHARS_MAX],
  ['clientAddress', ADDRESS_CHARS_MAX],
  ['instance', ADDRESS_CHARS_MAX],
] as const;

/** Describes the first field that exceeds its limit, if any. */
export function overlongField(request: Partial<AddRequest>): string | undefined {
  for (const [field, charsMax] of CHARS_MAX) {
    const { length } = request[field] ?? '';
    if (length > charsMax) return `${field} has ${length} characters; allowed: ${charsMax}`;
  }
  return undefined;
}

function validate(request: AddRequest): Failure | undefined {
  if (request.name === '') return failure('invalid-argument', 'invalid', 'a member name is required');
  const overlong = overlongField(request);
  if (overlong !== undefined) return failure('invalid-argument', 'invalid', overlong);
  // Control characters could forge a log line, or send escape codes to a terminal.
  if (/\p{Cc}/u.test(request.name)) {
    return failure('invalid-argument', 'invalid', "a member's name must not contain control characters");
  }
  const { peerAddress, clientAddress } = request;
  // The client address is optional: the member publishes it when it starts.
  const addresses = [peerAddress, ...(clientAddress === '' ? [] : [clientAddress])];
  const wrong = addresses.find((address) => !/^.+:\d{1,5}$/.test(address));
  if (wrong === undefined) return undefined;
  return failure('invalid-argument', 'invalid', `"${wrong}" is not an address: expected host:port`);
}

function refused(code: Failure['code'], message: string): RefusedPlan {
  return { kind: 'refused', failure: failure(code, 'rejected', message), transient: false };
}
