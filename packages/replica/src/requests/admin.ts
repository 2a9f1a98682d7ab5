/** Membership requests, which the leader handles. They are rare, so they are simply encoded as JSON. */
import type { MemberId } from '@quorate/raft';
import type { NamedAuthor, StateMachine } from '@quorate/state-machine';
import type { ReplaceRequest } from '@quorate/transport/wire';
import { type Failure, failure } from '../common/failure.js';
import {
  areTexts,
  hasShape,
  isFlag,
  isInteger,
  isText,
  type JsonCheck,
  type JsonShape,
  parseWithShape,
} from '../common/json-shape.js';
import { areMembers, type ListedMember, PUBLICATION, type Publication } from '../members/member-list.js';
import type { AddByUrlsRequest, AddRequest } from '../members/membership.js';
import { NEVER } from './received-requests.js';

/**
 * The lowest revisions that a member's watches still need. A field is undefined if no watch of that kind needs a
 * revision.
 */
export interface NeededRevisions {
  /** The lowest revision that any watch needs in order to catch up. */
  readonly revision?: number | undefined;
  /**
   * The lowest revision that any paused watch needs. A watch paused by backpressure may never resume, so only limited
   * history is kept for it.
   */
  readonly pausedRevision?: number | undefined;
}

export type AdminOperation = AdminTask & {
  /**
   * The client on whose behalf a member asks, with the auth revision at which that member authorized the client. An
   * anonymous client has an empty name. Absent if the member asks for itself or for the program that embeds it.
   */
  readonly caller?: NamedAuthor | undefined;
};

type AdminTask =
  | { readonly kind: 'add'; readonly request: AddRequest }
  | { readonly kind: 'admit'; readonly request: AddByUrlsRequest }
  /** Gives a member that cannot trust its data a new id. Needs cluster version 6. */
  | ({ readonly kind: 'replace' } & ReplaceRequest)
  | { readonly kind: 'update'; readonly id: MemberId; readonly peerUrls: readonly string[] }
  | { readonly kind: 'promote'; readonly id: MemberId; readonly learnerOnly?: boolean }
  | { readonly kind: 'remove'; readonly id: MemberId; readonly isStrict?: boolean; readonly mayRejoin?: boolean }
  /** A `target` of 0 selects the voter with the longest log. */
  | { readonly kind: 'transfer'; readonly target: MemberId }
  | { readonly kind: 'publish'; readonly publication: Publication }
  /** Asks the leader to keep the revisions that the given member's watches still need. */
  | ({ readonly kind: 'hold'; readonly member: MemberId } & NeededRevisions)
  /**
   * Asks the leader for the log positions of commands forwarded in `term`. The commands are identified by request id.
   */
  | { readonly kind: 'places'; readonly term: number; readonly requestIds: readonly number[] };

export const permissionDenied: Failure = failure('permission-denied', 'rejected', 'permission denied');

/** Whether `caller` may change the membership, given the users and roles in `store`. */
export function mayAdminister(store: Pick<StateMachine, 'auth' | 'refusalOf'>, caller: NamedAuthor): boolean {
  const { isEnabled, users } = store.auth;
  const hasNewPassword = isEnabled && (users.get(caller.user)?.passwordRevision ?? 0) > caller.revision;
  return !hasNewPassword && store.refusalOf(caller, { kind: 'root' }) === undefined;
}

/** The response to a membership request. `memberId` identifies the affected member. */
export interface AdminResponse {
  readonly clusterId: number;
  readonly memberId: MemberId;
  readonly members: readonly ListedMember[];
  /** Log index that the forwarding member must apply before it replies to its client. */
  readonly index?: number;
  /**
   * The log index of each forwarded command that a `places` request asked about (see ReceivedRequests.find()). Absent
   * if the leader cannot tell.
   */
  readonly places?: readonly (number | null)[];
}

export function encodeJson(value: AdminOperation | AdminResponse | Failure): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}

const OPERATIONS: { readonly [Kind in AdminOperation['kind']]: JsonShape<Extract<AdminTask, { kind: Kind }>> } = {
  add: {
    kind: isText,
    request: {
      name: isText,
      peerAddress: isText,
      clientAddress: isText,
      instance: isText,
      promoteWhenCaughtUp: isFlag,
      formerId: [isInteger],
    },
  },
  admit: { kind: isText, request: { peerUrls: areTexts, isLearner: isFlag, isStrict: [isFlag] } },
  replace: { kind: isText, id: isInteger, instance: isText },
  update: { kind: isText, id: isInteger, peerUrls: areTexts },
  promote: { kind: isText, id: isInteger, learnerOnly: [isFlag] },
  remove: { kind: isText, id: isInteger, isStrict: [isFlag], mayRejoin: [isFlag] },
  transfer: { kind: isText, target: isInteger },
  publish: { kind: isText, publication: PUBLICATION },
  hold: { kind: isText, member: isInteger, revision: [isInteger], pausedRevision: [isInteger] },
  places: {
    kind: isText,
    term: isInteger,
    requestIds: (value) => Array.isArray(value) && value.every(isInteger),
  },
};

const isCaller: JsonCheck = (value) => hasShape<NamedAuthor>(value, { user: isText, revision: isInteger });

/** Returns undefined if the data is malformed or the operation is unknown to this release. */
export function decodeOperation(bytes: Uint8Array): AdminOperation | undefined {
  const { kind } = parseWithShape<{ kind: string }>(bytes, { kind: isText }) ?? { kind: '' };
  if (!Object.hasOwn(OPERATIONS, kind)) return undefined;
  return parseWithShape<AdminOperation>(bytes, { ...OPERATIONS[kind as AdminOperation['kind']], caller: [isCaller] });
}

const isCommandStatus: JsonCheck = (value) => value === null || value === NEVER || isInteger(value);

const RESPONSE_SHAPE: JsonShape<AdminResponse> = {
  clusterId: isInteger,
  memberId: isInteger,
  members: areMembers,
  index: [isInteger],
  places: [(value) => Array.isArray(value) && value.every(isCommandStatus)],
};

/** Decodes the response to a membership request. Returns undefined if the bytes are malformed. */
export function decodeAdminResponse(bytes: Uint8Array): AdminResponse | undefined {
  return parseWithShape(bytes, RESPONSE_SHAPE);
}

const FAILURE: JsonShape<Failure> = {
  ok: (value) => value === false,
  code: isText,
  outcome: (value) => value === 'rejected' || value === 'unknown' || value === 'invalid',
  message: isText,
};

/** Decodes a failure. Returns undefined if the bytes are malformed. */
export function decodeFailure(bytes: Uint8Array): Failure | undefined {
  return parseWithShape(bytes, FAILURE);
}
