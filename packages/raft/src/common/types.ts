/**
 * The types of the consensus core: entries, messages, durable state (HardState) and its only output (Ready).
 *
 * Terms and indexes are safe integers. Index 0 is the position before the first entry, term 0 is before the first
 * election, and member id 0 means "none".
 */

/** A member id: a positive safe integer that is never reused for another member. */
export type MemberId = number;

/** No member: no leader is known, or no vote was given. */
export const NO_MEMBER: MemberId = 0;

/**
 * A `normal` entry contains application data. A `config` entry contains an encoded ConfigChange, which the core
 * interprets.
 */
export type EntryType = 'normal' | 'config';

/** One entry of the replicated log. Never modify `data`: the log, the disk and the network share it. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/**
 * The "persistent state" in figure 2 of the Raft paper. A member must make this state durable before sending any
 * message that depends on it.
 */
export interface HardState {
  readonly term: number;
  /** The candidate that this member voted for in `term`, or NO_MEMBER if it has not voted. */
  readonly vote: MemberId;
  /**
   * Highest index known to be committed. Losing this value in a crash normally only slows the restart. The exception is
   * the commit of a configuration change, which must be synced (see ready.ts).
   */
  readonly commit: number;
}

/** State that need not be durable. */
export interface SoftState {
  readonly role: Role;
  /** Leader of `term`; NO_MEMBER if unknown. */
  readonly leader: MemberId;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/**
 * Voters and learners. `votersOutgoing` and `learnersNext` are empty outside a joint configuration. All lists are in
 * ascending order, without duplicates.
 */
export interface ConfigState {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
  /** In a joint configuration, the voters of the old configuration (Raft thesis 4.3). */
  readonly votersOutgoing: readonly MemberId[];
  /** Voters of the old configuration that become learners when the joint configuration ends. */
  readonly learnersNext: readonly MemberId[];
  /** True if the leader automatically leaves the joint configuration once that configuration is committed. */
  readonly autoLeave: boolean;
}

/**
 * One step of a configuration change. An `update` step adds or removes no member; it only replicates the application
 * data in `ConfigChange.context`.
 */
export type SingleChange = {
  readonly type: 'add-voter' | 'add-learner' | 'remove' | 'update';
  readonly member: MemberId;
};

/**
 * A configuration change in the log. Changing at most one voter takes a single step. Larger changes enter a joint
 * configuration, and a later empty change leaves it.
 */
export interface ConfigChange {
  readonly changes: readonly SingleChange[];
  /**
   * How the change uses a joint configuration:
   * - `auto`: only when needed. The leader leaves the joint configuration automatically.
   * - `joint-implicit`: always. The leader leaves the joint configuration automatically.
   * - `joint-explicit`: always. The application must propose an empty change to leave the joint configuration.
   */
  readonly transition: 'auto' | 'joint-implicit' | 'joint-explicit';
  /** Application data, such as the member's name and addresses. */
  readonly context: Uint8Array;
}

/** Describes a snapshot: the last log entry that it includes, and the configuration at that entry. */
export interface SnapshotMetadata {
  readonly index: number;
  readonly term: number;
  readonly config: ConfigState;
}

interface MessageBase {
  readonly from: MemberId;
  readonly to: MemberId;
  /** The sender's term. A pre-vote request instead carries the term in which the sender would campaign. */
  readonly term: number;
}

/**
 * Sends a follower the entries after (`previousIndex`, `previousTerm`). An empty append probes the log or carries the
 * commit index.
 */
export interface AppendMessage extends MessageBase {
  readonly type: 'append';
  readonly previousIndex: number;
  readonly previousTerm: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
}

/**
 * A follower's response to an append. On success, `index` is the last index known to match. On rejection, `index` is
 * the append's previousIndex, and `hintIndex` and `hintTerm` give a position where the logs may match (Raft paper 5.3).
 */
export interface AppendResponseMessage extends MessageBase {
  readonly type: 'append-response';
  readonly index: number;
  readonly rejected: boolean;
  readonly hintIndex: number;
  readonly hintTerm: number;
}

/**
 * A leader's periodic heartbeat. `commit` is at most the follower's match index. `readContext` is the number of the
 * heartbeat round, which the follower echoes to confirm waiting reads, or 0 if no confirmation is needed.
 */
export interface HeartbeatMessage extends MessageBase {
  readonly type: 'heartbeat';
  readonly commit: number;
  readonly readContext: number;
}

export interface HeartbeatResponseMessage extends MessageBase {
  readonly type: 'heartbeat-response';
  readonly readContext: number;
}

/** Requests a vote. A `pre-vote` only asks whether the member would grant one (Raft thesis 3.4, 9.6). */
export interface VoteMessage extends MessageBase {
  readonly type: 'vote' | 'pre-vote';
  readonly lastIndex: number;
  readonly lastTerm: number;
  /**
   * True if the campaign is part of a leadership transfer. Voters may then vote despite the current leader's lease
   * (Raft thesis 3.10).
   */
  readonly transfer: boolean;
}

export interface VoteResponseMessage extends MessageBase {
  readonly type: 'vote-response' | 'pre-vote-response';
  readonly granted: boolean;
}

/**
 * Tells a follower to install a snapshot, because the leader has compacted the entries that the follower needs. The
 * message contains only metadata; the application sends the snapshot data (see the README).
 */
export interface InstallSnapshotMessage extends MessageBase {
  readonly type: 'install-snapshot';
  readonly snapshot: SnapshotMetadata;
}

/**
 * Tells a follower to campaign immediately. The leader sends this message to hand over its leadership (Raft thesis
 * 3.10).
 */
export interface TimeoutNowMessage extends MessageBase {
  readonly type: 'timeout-now';
}

/**
 * This message has two uses:
 * - A follower sends it to ask the leader to hand over leadership to `transferee`.
 * - A leader that has just stepped down sends it to ask `transferee` to campaign. The recipient ignores the request if
 *   it may not lead.
 */
export interface TransferLeaderMessage extends MessageBase {
  readonly type: 'transfer-leader';
  readonly transferee: MemberId;
}

/**
 * A follower's request for a read index (Raft thesis 6.4). The follower uses `context` to match the response to the
 * request.
 */
export interface ReadIndexMessage extends MessageBase {
  readonly type: 'read-index';
  readonly context: number;
}

export interface ReadIndexResponseMessage extends MessageBase {
  readonly type: 'read-index-response';
  readonly context: number;
  readonly index: number;
}

export type Message =
  | AppendMessage
  | AppendResponseMessage
  | HeartbeatMessage
  | HeartbeatResponseMessage
  | VoteMessage
  | VoteResponseMessage
  | InstallSnapshotMessage
  | TimeoutNowMessage
  | TransferLeaderMessage
  | ReadIndexMessage
  | ReadIndexResponseMessage;

export type MessageType = Message['type'];

/**
 * The response to a readIndex() call. The read is linearizable once the state machine has applied the entry at `index`.
 */
export interface ReadState {
  readonly context: number;
  readonly index: number;
}

/**
 * The output of the core. The caller must handle each Ready as follows:
 *
 * 1. Send `messages` at once. Send `install-snapshot` before applying any of `committedEntries`.
 * 2. Write `snapshot`, `hardState` and `entries` to the log, in this order and as one write. When this and all earlier
 *    writes are durable, send `messagesAfterPersist`, then call persisted(id). Several Readys may be in flight, and
 *    become durable in the order of their ids.
 * 3. Restore the state machine from `snapshot`, or apply `committedEntries` in order; a Ready never contains both. Call
 *    applyConfigChange() for `config` entries, and applied(index) at the end.
 * 4. Serve `readStates` once the state machine has applied their index.
 *
 * Step 3 need not wait for step 2: committed entries may be applied before they are durable here.
 */
export interface Ready {
  /** Sequence number, starting at 1. Pass it to persisted(). */
  readonly id: number;
  /** The new role and leader, or undefined if both are unchanged. */
  readonly softState: SoftState | undefined;
  /** The new term, vote and commit index, or undefined if all are unchanged. */
  readonly hardState: HardState | undefined;
  /** Entries to write to the log. If the first index exists already, they replace that entry and all after it. */
  readonly entries: readonly Entry[];
  /** Snapshot that replaces the state machine and the log. Its data must be durable before the log refers to it. */
  readonly snapshot: SnapshotMetadata | undefined;
  readonly committedEntries: readonly Entry[];
  readonly messages: readonly Message[];
  readonly messagesAfterPersist: readonly Message[];
  readonly readStates: readonly ReadState[];
  /**
   * True if the write needs an fsync. False if losing the write in a crash is harmless, because at most the commit
   * index has changed.
   */
  readonly mustSync: boolean;
}

/** Result of a proposal. An accepted proposal has a position in the log, but is not guaranteed to commit. */
export type ProposeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | { readonly accepted: false; readonly reason: ProposeRefusal };

/**
 * Why a proposal was rejected:
 * - `not-leader`: this member is not the leader.
 * - `transferring`: leadership is being handed over.
 * - `full`: too many bytes are uncommitted.
 * - `config-pending`: another configuration change is in progress, or the leader has not committed its first entry.
 * - `config-invalid`: the change does not fit the configuration.
 */
export type ProposeRefusal = 'not-leader' | 'transferring' | 'full' | 'config-pending' | 'config-invalid';

/**
 * The leader's view of replication to one member (Raft thesis 10.2.1). The values of `state` are the same as in
 * etcd-io/raft.
 */
export interface ProgressStatus {
  readonly member: MemberId;
  readonly match: number;
  readonly next: number;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly learner: boolean;
  /** True if a message came from the member within the last two election timeouts. */
  readonly isActive: boolean;
}

export interface RaftStatus {
  readonly id: MemberId;
  readonly role: Role;
  readonly term: number;
  readonly vote: MemberId;
  readonly leader: MemberId;
  readonly transferee: MemberId;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly persistedIndex: number;
  readonly commit: number;
  readonly applied: number;
  readonly config: ConfigState;
  /** Replication progress of each member, sorted by member id. Empty unless this member is the leader. */
  readonly progress: readonly ProgressStatus[];
}

/** A member's state at startup, recovered from its log and snapshot. All fields are zero or empty for a new member. */
export interface InitialState {
  readonly hardState: HardState;
  /** The last entry applied to the state machine, and the configuration at that entry. */
  readonly applied: SnapshotMetadata;
  /** Index and term of the entry just before the first element of `entries`. The index is at most `applied.index`. */
  readonly compacted: { readonly index: number; readonly term: number };
  /** The log entries after the `compacted` position. They must be contiguous and durable. */
  readonly entries: readonly Entry[];
}

/** Settings of the core. Times are in ticks; the application decides how long a tick is. */
export interface RaftConfig {
  readonly id: MemberId;
  /**
   * Minimum election timeout in ticks. The actual timeout is random, up to twice as long. The value must exceed
   * heartbeatTicks. A good choice is 10 x heartbeatTicks, which tolerates a few lost heartbeats.
   */
  readonly electionTicks: number;
  /** Ticks between a leader's heartbeats. */
  readonly heartbeatTicks: number;
  /** Returns a random integer in [0, bound). */
  readonly random: (bound: number) => number;
  /**
   * Maximum bytes of entry data per append message; a single larger entry is still sent. Small values make probes
   * cheap, and large values increase throughput.
   */
  readonly appendBytesMax: number;
  /** Maximum append messages in flight to one follower (Raft thesis 10.2.1). */
  readonly inflightMessagesMax: number;
  /**
   * Maximum bytes of entries in flight to one follower. Set it to at least the throughput times the round-trip time,
   * for example 100 MB/s x 10 ms = 1 MB.
   */
  readonly inflightBytesMax: number;
  /**
   * Maximum bytes of uncommitted data at the leader. A proposal that would exceed this limit is rejected as `full`. If
   * no data is uncommitted, a proposal of any size is accepted.
   */
  readonly uncommittedBytesMax: number;
  /**
   * Maximum bytes of committed entries in one output batch (Ready), so that applying them does not delay other work.
   */
  readonly committedBytesPerReadyMax: number;
  /**
   * Minimum bytes that each entry counts towards appendBytesMax, inflightBytesMax and committedBytesPerReadyMax.
   * Default: 0.
   *
   * An Entry object takes about 200 bytes of heap, however small its data. Without a minimum, those byte limits could
   * allow enough tiny entries to exhaust the heap.
   */
  readonly entryBytesMin?: number | undefined;
  /**
   * How the leader confirms reads. `safe` confirms each batch of reads with a quorum (ReadIndex). `lease` relies on the
   * leader's lease instead, which is correct only while all clocks advance at nearly the same rate.
   */
  readonly reads: 'safe' | 'lease';
  /**
   * Monotonic clock in fractional ticks, used for leases because tick() can be late under load. Without this clock,
   * lease reads are safe only if every tick() is on time.
   */
  readonly now?: (() => number) | undefined;
  /**
   * Election priority from 0 to 255. A member with priority 0 never campaigns on its own.
   *
   * Priorities do not make a leader step down. To move leadership to a voter with a higher priority, the application
   * must start a transfer.
   */
  readonly priority: number;
}
