/** All limits of a replica, with their units. Relations between them are asserted when this module is loaded. */
import { assert } from '@quorate/common/assert';

const KiB = 1024;
const MiB = 1024 * KiB;

/** Maximum size of an encoded command. Matches etcd's default limit for requests. */
export const COMMAND_BYTES_MAX: number = 1.5 * MiB;
/**
 * Milliseconds between flushes of the leader's postponed commit notices (commit-notices.ts). A commit notice is an
 * empty append that tells a follower the new commit index. No notice is delayed by more than two of these intervals.
 */
export const COMMIT_NOTICE_PAUSE_MS = 1;
/**
 * Maximum number of requests waiting for a leader. The same limit applies separately to forwarded requests in flight.
 */
export const WAITING_REQUESTS_MAX: number = 20_000;
/**
 * A reply to a forwarded request is split if it exceeds this size, because the network drops oversized frames
 * (transport/src/tcp/limits.ts).
 */
export const FORWARD_PART_BYTES_MAX: number = 31 * MiB;
/** Maximum size of a reply to a forwarded request. A larger reply would overflow the send queue. */
export const FORWARD_RESPONSE_BYTES_MAX: number = 56 * MiB;
/** A member has caught up if it lags by fewer than this many entries, a gap that one round trip can close. */
export const CAUGHT_UP_ENTRIES = 1_000;
/** Election priority of a member that sets none. Members do not announce it, so it is a part of their protocol. */
export const PRIORITY_DEFAULT = 100;
/** Maximum number of pending reads. */
export const WAITING_READS_MAX: number = 100_000;
/**
 * Bytes of recent log entries to keep in memory for followers that lag a little. Followers that lag more get a
 * snapshot.
 */
export const LOG_MEMORY_BYTES: number = 16 * MiB;
/** Maximum size to which the in-memory log may grow while a follower is catching up. */
export const LOG_MEMORY_BYTES_MAX: number = 128 * MiB;
/**
 * A smaller log entry counts as this many bytes towards the limits on entries in memory, because each entry is also an
 * object on the heap (see RaftConfig.entryBytesMin).
 */
export const ENTRY_BYTES_MIN = 256;
/**
 * Heap bytes that one result occupies until it has been sent as JSON. A result is a key-value in a response, or a watch
 * event. One command may produce at most `heap quota / RESULT_HEAP_BYTES` results of each kind.
 */
export const RESULT_HEAP_BYTES = 1_280;
/** Granularity at which the size of the in-memory log is tracked. */
export const LOG_MEMORY_STEP_BYTES: number = 1 * MiB;
/**
 * Maximum number of unacknowledged snapshot chunks per transfer. The window is large enough to keep a receiver busy
 * during a sync.
 */
export const SNAPSHOT_WINDOW_CHUNKS: number = 16;
/**
 * Maximum number of snapshot chunks to send per iteration of the replica's main loop. Sending a chunk takes about a
 * millisecond.
 */
export const SNAPSHOT_CHUNKS_PER_TURN_MAX: number = 2;
/** Bytes of a snapshot to serialise per iteration of the replica's main loop. */
export const SNAPSHOT_SLICE_BYTES: number = 256 * KiB;
/**
 * Maximum snapshot bytes to serialise per tick. This limit keeps serialising to about a fifth of a member's time, so
 * that requests are barely delayed.
 */
export const SNAPSHOT_BYTES_PER_TICK_MAX: number = 256 * KiB;
/** Minimum log size in bytes that can trigger a snapshot (snapshot-taker.ts). */
export const SNAPSHOT_LOG_BYTES_MIN: number = 32 * MiB;
/** Maximum number of learners that can be added by peer URL. Matches etcd's default. */
export const LEARNERS_MAX = 1;
/** Number of keys to scan per tick when freeing the versions that a compaction has discarded. */
export const SWEEP_KEYS_PER_TICK: number = 2_000;
/**
 * Maximum number of leases and attached keys, in total, that expire in one batch while no new leases are created. A
 * batch takes 1 to 2 ms.
 */
export const EXPIRED_AT_ONCE_MAX = 250;
/**
 * Replaces EXPIRED_AT_ONCE_MAX while a new leader blocks all requests to delete overdue keys. Small batches would then
 * help no request, and each costs a round of replication.
 */
export const OVERDUE_AT_ONCE_MAX = 4_000;
/**
 * Maximum number of extra leases that one batch expires, to keep up with the leases created during the previous batch.
 */
export const EXTRA_EXPIRIES_MAX = 65_536;
/**
 * Milliseconds between the log entries that checkpoint cluster time, the shared clock by which leases expire. If all
 * members restart, that clock resumes from the last checkpoint. A lease can then expire up to about one interval late.
 */
export const TIME_CHECKPOINT_MS = 5_000;
/**
 * Maximum bytes of work (packages/state-machine/src/write/cost.ts) in the leader's unapplied entries: about a second.
 * Further commands wait outside the log.
 */
export const PENDING_WORK_BYTES_MAX: number = 64 * MiB;
/** The no-space alarm clears automatically once usage falls below this fraction of the quota. */
export const ALARM_CLEAR_FRACTION = 0.9;
/**
 * Bytes above the quota for writes that lead to freeing space, such as a worker's claim on a queued job. The largest
 * command fits into half of them.
 */
export const QUOTA_RESERVE_BYTES: number = 4 * MiB;
/** A store is nearly full above this fraction of a quota. */
export const QUOTA_NEARLY_FULL = 0.75;
/** If the store is already too large for its quota, the quota is raised to this multiple of the store's size. */
export const QUOTA_GROWTH = 1.1;
/**
 * Maximum number of events to deliver, or keys to visit, for lagging watchers per iteration of the replica's main loop.
 */
export const WATCH_SLICE = 2_000;

/**
 * Upper bound for the random first id of read index requests. The ids count upwards from there, and the bound keeps
 * them below 2^53.
 */
export const READ_CONTEXT_BOUND: number = 2 ** 52;
/**
 * Upper bound for the random first id of forwarded requests. The ids count upwards from there, and the bound keeps them
 * below 2^53.
 */
export const FORWARD_ID_BOUND: number = 2 ** 52;

/** The limits that simulations can lower, so that rare cases occur more often. */
export interface ReplicaLimits {
  /** Maximum bytes of entry data in one append message. A larger entry is sent alone. */
  readonly appendBytesMax: number;
  /** Maximum number of appends in flight to one follower (Raft thesis 10.2.1). */
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** The leader refuses proposals as busy while its uncommitted entries exceed this many bytes. */
  readonly uncommittedBytesMax: number;
  /**
   * Maximum bytes of committed entries to apply per iteration of the replica's main loop, and maximum bytes of their
   * work (packages/state-machine/src/write/cost.ts).
   */
  readonly committedBytesPerTurnMax: number;
  /**
   * Overrides LOG_MEMORY_STEP_BYTES. The other limits on the in-memory log (LOG_MEMORY_BYTES, LOG_MEMORY_BYTES_MAX)
   * scale with it.
   */
  readonly logMemoryStepBytes: number;
  /** Size of a chunk of a snapshot sent to a follower. */
  readonly snapshotChunkBytes: number;
  readonly snapshotSliceBytes: number;
}

export const REPLICA_LIMITS: ReplicaLimits = {
  appendBytesMax: 1 * MiB,
  inflightMessagesMax: 256,
  inflightBytesMax: 32 * MiB,
  uncommittedBytesMax: 64 * MiB,
  committedBytesPerTurnMax: 1 * MiB,
  logMemoryStepBytes: LOG_MEMORY_STEP_BYTES,
  snapshotChunkBytes: 256 * KiB,
  snapshotSliceBytes: SNAPSHOT_SLICE_BYTES,
};

const { appendBytesMax, inflightBytesMax, uncommittedBytesMax } = REPLICA_LIMITS;
assert(QUOTA_GROWTH * ALARM_CLEAR_FRACTION < 1, () => 'a quota that grows must not clear the alarm');
assert(COMMAND_BYTES_MAX < inflightBytesMax, () => "a single command must fit into a follower's in-flight window");
assert(appendBytesMax <= inflightBytesMax, () => "a single append must fit into a follower's in-flight window");
assert(
  inflightBytesMax <= uncommittedBytesMax,
  () => 'the in-flight window must not exceed the limit on uncommitted bytes',
);
assert(
  LOG_MEMORY_STEP_BYTES * 4 <= LOG_MEMORY_BYTES,
  () => 'the log compaction step must be much smaller than the in-memory log',
);
assert(
  LOG_MEMORY_BYTES < LOG_MEMORY_BYTES_MAX,
  () => 'the in-memory log limit for lagging followers must exceed the normal limit',
);
