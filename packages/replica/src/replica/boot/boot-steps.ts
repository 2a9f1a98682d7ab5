/** The steps of a start (boot.ts): requests to its owner, and the owner's answers. */
import type { DiskDone, PeerAddress } from '../../seams/index.js';
import type { Identity } from '../../wal/identity.js';
import type { WalBatch } from '../../wal/wal.js';
import { type Failure, failure } from '../common/failure.js';
import type { PeerView } from '../members/peer-view.js';
import type { FoundingMember } from './bootstrap.js';

export type BootStep =
  /** Lets other work run on this thread. No answer. */
  | { readonly kind: 'breathe' }
  /** Continues after `begin` has called back without an error. No answer. */
  | { readonly kind: 'write'; readonly begin: (done: DiskDone) => void }
  /** Sends the request to a member of the cluster. Answer: JoinAnswer. */
  | { readonly kind: 'join'; readonly request: JoiningMember }
  /** Waits `forMs` for a connection from a cluster that knows this member already. Answer: a Caller, or undefined. */
  | { readonly kind: 'await-caller'; readonly forMs: number }
  /** After a pause, queries the other members' views of the cluster. From now on, their queries get `own`. Answer: Consulted. */
  | ({ readonly kind: 'consult'; readonly pauseMs: number } & Question);

export type BootAnswer = undefined | JoinAnswer | Caller | Consulted;

/** The start of a member, or a part of it, as a generator of steps. */
export type Booting<T> = Generator<BootStep, T, BootAnswer>;

/** The details that a new member sends in its join request. */
export interface JoiningMember {
  readonly name: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
  readonly instance: string;
}

export type JoinAnswer =
  | ({ readonly kind: 'joined' } & Joined)
  /** There is no cluster: this member founds one, alone or with the members on the list. */
  | { readonly kind: 'found'; readonly list?: FoundingList }
  /** No answer: either there is no cluster, or the answer was lost. */
  | { readonly kind: 'nothing' };

export interface Joined {
  readonly clusterId: number;
  readonly memberId: number;
  readonly members: readonly PeerAddress[];
}

export interface FoundingList {
  readonly clusterId: number;
  /** The listed members. One of them has this member's name. */
  readonly members: readonly FoundingMember[];
  /** `new`: the members found the cluster together. `existing`: the cluster has added this member by its peer URLs. */
  readonly state: 'new' | 'existing';
}

/** A peer that connected to this member, which shows that the peer's cluster has already added it. */
export interface Caller {
  readonly clusterId: number;
  readonly from: number;
}

export interface Question {
  readonly others: readonly PeerAddress[];
  /** The member id to look up; 0 if unknown. */
  readonly about: number;
  readonly own: PeerView;
}

export interface Consulted {
  /** Answers, by the id of the member that gave them. */
  readonly views: ReadonlyMap<number, PeerView>;
  /** Why other members did not answer. */
  readonly problems: string;
}

/** The identity and initial state of a member that starts from an empty data folder. */
export interface Membership {
  readonly identity: Identity;
  /** The first entries of its log. */
  readonly batch: WalBatch | undefined;
  /** Members to connect to until the log contains the configuration. */
  readonly peers: readonly PeerAddress[];
  /** True if the member had its id before its folder existed. */
  readonly isListed: boolean;
}

export function written(begin: (done: DiskDone) => void): BootStep {
  return { kind: 'write', begin };
}

/** The member must not start from this folder, or not with these options. */
export class StartRefused extends Error {
  readonly failure: Failure;

  constructor(reason: Failure | string) {
    const refusal = typeof reason === 'string' ? failure('data-folder', 'rejected', reason) : reason;
    super(refusal.message);
    this.name = 'StartRefused';
    this.failure = refusal;
  }
}
