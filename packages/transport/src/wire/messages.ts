/**
 * Messages between members, as values. encoder.ts and decoder.ts turn them into bytes; docs/internals/wire-format.md
 * describes the format.
 *
 * Messages omit their sender and receiver, because the connection identifies both.
 */
import type { InstallSnapshotMessage, MemberId, Message, SnapshotMetadata } from '@quorate/raft';

/** Maximum length of ForwardReply.reason. */
export const REASON_CHARS_MAX = 64;

/**
 * Raft messages that are sent over the network as they are. This excludes install-snapshot, which travels as a
 * snapshot-begin message plus chunks and is rebuilt by the receiver.
 */
export type WireMessage = Exclude<Message, InstallSnapshotMessage>;

export interface RaftPeerMessage {
  readonly kind: 'raft';
  readonly message: WireMessage;
}

/**
 * Forwards a client's command to the leader, without retries. The sender chooses `requestId`, and the reply echoes it.
 */
export interface Forward {
  readonly kind: 'forward';
  readonly requestId: number;
  readonly body: Uint8Array;
}

/**
 * The leader's reply to a forwarded command. The status is one of:
 * - `ok`: the command was applied, and `body` holds the response.
 * - `refused`: the command was not applied, and `reason` says why.
 * - `unknown`: the command may have been applied, or may be applied later.
 */
export interface ForwardReply {
  readonly kind: 'forward-reply';
  readonly requestId: number;
  readonly status: 'ok' | 'refused' | 'unknown';
  /** An error code, or ''. The code is latin1 text, and its length is limited by REASON_CHARS_MAX. */
  readonly reason: string;
  readonly body: Uint8Array;
}

/** Starts a snapshot transfer from leader to follower. Chunks with the same `transferId` follow. */
export interface SnapshotBegin {
  readonly kind: 'snapshot-begin';
  readonly transferId: number;
  readonly term: number;
  readonly metadata: SnapshotMetadata;
  /** Estimated size, used only to report progress. The actual stream may be shorter or longer. */
  readonly totalBytesEstimate: number;
}

export interface SnapshotChunk {
  readonly kind: 'snapshot-chunk';
  readonly transferId: number;
  /** Offset of `bytes` in the stream. */
  readonly offset: number;
  /** Whether this is the end of the stream. */
  readonly last: boolean;
  readonly bytes: Uint8Array;
}

export interface SnapshotAck {
  readonly kind: 'snapshot-ack';
  readonly transferId: number;
  /** Number of contiguous bytes received. The transfer resumes at this offset. */
  readonly offset: number;
  readonly status: 'receiving' | 'installed' | 'rejected';
}

/** Asks a member for its wall-clock time, in milliseconds since 1970, or reports that time. Requires version 5. */
export type DateMessage =
  | { readonly kind: 'date-request'; readonly requestId: number }
  | { readonly kind: 'date'; readonly requestId: number; readonly dateMs: number };

/** Asks a voter for its election priority, or reports that priority to the leader. Requires version 6. */
export type PriorityMessage =
  | { readonly kind: 'priority-request' }
  /** `index` is the last entry that the sender has both applied and written to its disk. */
  | { readonly kind: 'priority'; readonly priority: number; readonly isWilling: boolean; readonly index: number };

/** Where a member's state comes from (replica/src/members/origin.ts). */
export interface Origin {
  /** Ids of the members that the state was copied from, directly or through other copies. */
  readonly sources: readonly number[];
  /** Log index of the latest copy, or 0 if there are no sources. */
  readonly copiedIndex: number;
  /**
   * Log index of the latest consistency check that included this state and found equal hashes, or 0. A restart reverts
   * to the snapshot's value.
   */
  readonly agreedIndex: number;
}

/**
 * A member's hash of its state at the log entry of a consistency check. `missed` means that the member has passed the
 * entry and has no hash for it.
 */
export interface HashMessage {
  readonly kind: 'hash';
  readonly index: number;
  readonly status: 'hashing' | 'done' | 'missed';
  /** 0 unless the status is `done`. */
  readonly hash: number;
  /** Present only if the status is `done`. */
  readonly origin?: Origin;
}

/**
 * `check-request` asks the leader for a consistency check after `index`, and `hash-request` asks a member for its state
 * hash at `index`. Requires version 6.
 */
export type CheckMessage = { readonly kind: 'check-request' | 'hash-request'; readonly index: number } | HashMessage;

export type PeerMessage =
  | CheckMessage
  | RaftPeerMessage
  | Forward
  | ForwardReply
  | SnapshotBegin
  | SnapshotChunk
  | SnapshotAck
  | PriorityMessage
  | DateMessage;

export type PeerMessageKind = PeerMessage['kind'];

/** A request for a new member id, from a member that cannot trust its data. */
export interface ReplaceRequest {
  /** The member's current id. */
  readonly id: MemberId;
  /** Instance id of the data directory that the member will have. It makes the request idempotent. */
  readonly instance: string;
}
