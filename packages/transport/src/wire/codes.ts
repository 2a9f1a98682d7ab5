/**
 * Numeric codes in frames: the message type in the first byte, and the values of enumerations. Never reuse a code for
 * another meaning, and never use 0.
 */
import type { ForwardReply, HashMessage, PeerMessageKind, SnapshotAck, WireMessage } from './messages.js';

export const RAFT_CODES: Readonly<Record<WireMessage['type'], number>> = {
  append: 1,
  'append-response': 2,
  heartbeat: 3,
  'heartbeat-response': 4,
  vote: 5,
  'vote-response': 6,
  'pre-vote': 7,
  'pre-vote-response': 8,
  'timeout-now': 10,
  'transfer-leader': 11,
  'read-index': 12,
  'read-index-response': 13,
};

export const PEER_CODES: Readonly<Record<Exclude<PeerMessageKind, 'raft'>, number>> = {
  forward: 32,
  'forward-reply': 33,
  'snapshot-begin': 34,
  'snapshot-chunk': 35,
  'snapshot-ack': 36,
  'date-request': 37,
  date: 38,
  'priority-request': 52,
  priority: 53,
  'check-request': 41,
  'hash-request': 42,
  hash: 43,
};

/**
 * Codes of the frames that carry status reports. These frames bypass the main loop (reports.ts), so they are not
 * PeerMessages.
 */
export const REPORT_CODES = { 'report-request': 39, report: 40, 'backup-progress': 48 } as const;

/**
 * Code of the frame that updates the handshake's data directory ids. The network consumes it (tcp/handshake.ts), so it
 * is not a PeerMessage.
 */
export const DIRECTORY_IDS_CODE = 64;

export const FORWARD_STATUSES: readonly ForwardReply['status'][] = ['ok', 'refused', 'unknown'];

export const ACK_STATUSES: readonly SnapshotAck['status'][] = ['receiving', 'installed', 'rejected'];

export const HASH_STATUSES: readonly HashMessage['status'][] = ['hashing', 'done', 'missed'];
/** Status code of a finished state hash that is followed by the state's origin (`HashMessage.origin`). */
export const HASH_WITH_ORIGIN = 3;

/**
 * Entry header flags. CONFIG marks a configuration change. TERM means that a term field follows, because the term has
 * changed.
 */
export const ENTRY_CONFIG_BIT = 1;
export const ENTRY_TERM_BIT = 2;
