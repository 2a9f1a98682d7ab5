/**
 * Checks cluster-wide invariants, after every step of any member. It reads the members' consensus cores and keeps its
 * own record of durable state and committed entries, which survives the crash of a member.
 *
 *   election safety        at most one leader in a term
 *   leader completeness    a leader has every entry that an earlier term committed
 *   state machine safety   the entry applied at an index is the same at every member, across restarts
 *   commit of own term     a leader counts replicas only to commit entries of its own term (Raft paper 5.4.2, figure 8)
 *   durable quorum         committed entries are durable on a majority of voters (on both majorities in a joint
 *                          configuration)
 *   kept promises          everything that a member considered durable survives its restart
 *   early promise          a member sends a vote or acknowledges entries only after it has made them durable
 *   equal hashes           no comparison of the members' states finds a difference
 *   monotonic              term, commit index, applied index and revision never decrease while a process runs
 *
 * member-rules.ts checks each member's view of itself and of its peers.
 */

import {
  type ConfigState,
  checkState,
  checkTransition,
  type Entry,
  type MemberId,
  type Message,
  type Raft,
  type RaftSnapshot,
  snapshotState,
} from '@quorate/raft';
import { containsCommand, type RecoveredState, type Replica, type ReplicatedState } from '@quorate/replica';
import { decodeCommand, type Platform } from '@quorate/state-machine';
import { MemberRules, type ObservedMember } from './member-rules.js';
import { require, violated } from './violation.js';

/** A committed entry, as recorded when it was first applied by any member. */
interface CommittedEntry {
  readonly term: number;
  readonly checksum: number;
  /**
   * The term of the member that first applied the entry, at the time it did so. The entry was committed in this term or
   * earlier.
   */
  readonly knownInTerm: number;
}

/** The term, vote and last log entry that a member considers durable. */
interface DurableState {
  term: number;
  vote: MemberId;
  lastIndex: number;
  lastTerm: number;
}

/** The checker's state for a member's current process. */
interface TrackedMember {
  readonly replica: Replica;
  readonly durable: DurableState;
  readonly observed: ObservedMember;
  before: RaftSnapshot;
  applied: number;
  revision: number;
  commitSeen: number;
  stepsUnchecked: number;
  /** The cluster configuration after the member's previous step. */
  config: ConfigState;
}

/**
 * Budget for checkState(), in log entries read per simulation step on average. Each call reads every entry in memory,
 * so a longer log is checked less often. Example: a log of 800 entries is checked about every 100 steps.
 */
const FULL_CHECK_ENTRIES = 8;
/**
 * Number of leading bytes of a command that go into its fingerprint, along with its length and checksum. Fingerprints
 * are used to detect duplicate commands.
 */
const FINGERPRINT_BYTES = 40;

export class ClusterRules {
  readonly #platform: Platform;
  readonly #leaders = new Map<number, MemberId>();
  /** Committed entries by log index. The first entry has index 1. */
  readonly #committed: (CommittedEntry | undefined)[] = [];
  readonly #revisions = new Map<number, number>();
  readonly #durableStates = new Map<MemberId, DurableState>();
  readonly #tracked = new Map<MemberId, TrackedMember>();
  /** Members that crashed in the middle of a step and have not restarted. Their durable state is unknown. */
  readonly #crashedMidStep = new Set<MemberId>();
  #lastAppliedIndex = 0;
  #lastConfig = 0;
  readonly memberRules: MemberRules;
  /** Set by a test that has damaged a member's memory. */
  statesMayDiffer = false;
  /**
   * Called once per committed entry, when it is first applied by any member. Calls are usually, but not always, in log
   * order.
   */
  onCommitted: (entry: Entry) => void = () => {};
  /** Called after each step that has advanced a member's state. */
  onStateAdvanced: (id: MemberId, state: ReplicatedState) => void = () => {};

  constructor(platform: Platform) {
    this.#platform = platform;
    this.memberRules = new MemberRules({
      hasEntry: (id, index, term) => this.#hasEntry(id, index, term),
      termOf: (id) => this.#durableStates.get(id)?.term ?? 0,
    });
  }

  /** The highest index that any member has applied. */
  get lastAppliedIndex(): number {
    return this.#lastAppliedIndex;
  }

  /** Log index of the latest cluster configuration that any member has applied. */
  get lastConfig(): number {
    return this.#lastConfig;
  }

  /**
   * Called when a member starts. Checks that it has recovered everything that its previous process considered durable.
   */
  checkRecovery(id: MemberId, found: RecoveredState): void {
    const durable = this.#durableStates.get(id);
    const { hardState, entries, compacted, applied } = found.initial;
    const rule = 'kept promises';
    if (durable !== undefined) {
      const text = (): string =>
        `member ${id} acknowledged ${JSON.stringify(durable)} as durable, ` +
        `but its disk holds ${JSON.stringify({ hardState, applied, compacted, entries: entries.length })}`;
      require(hardState.term >= durable.term, rule, text);
      const sameTerm = hardState.term === durable.term;
      require(!sameTerm || durable.vote === 0 || hardState.vote === durable.vote, rule, text);
      if (durable.lastIndex > compacted.index) {
        const entry = entries.at(durable.lastIndex - compacted.index - 1);
        require(entry?.term === durable.lastTerm, rule, text);
      }
    }

    for (const entry of entries) {
      if (entry.index > applied.index) break;
      this.#compare(id, entry);
      // Record the entry as committed. The checker may have missed it if the member crashed in the step that applied
      // the entry.
      this.#recordCommitted(entry, hardState.term);
    }
  }

  track(id: MemberId, replica: Replica): void {
    const { state, raft } = replica;
    let durable = this.#durableStates.get(id);
    if (durable === undefined) {
      durable = { term: 0, vote: 0, lastIndex: 0, lastTerm: 0 };
      this.#durableStates.set(id, durable);
    }

    this.#tracked.set(id, {
      replica,
      durable,
      observed: this.memberRules.track(id, replica),
      before: snapshotState(raft),
      applied: state.appliedIndex,
      revision: state.store.revision,
      commitSeen: raft.commit,
      stepsUnchecked: 0,
      config: raft.core.config,
    });

    this.#crashedMidStep.delete(id);
    this.#checkPosition(id, replica);
    this.step(id);
  }

  /**
   * Called when a member's process ends. `isMidStep` is true if the member crashed in the middle of a simulation step.
   * Its disk may then hold more than the checker has recorded.
   *
   * Entries that the member applied during that step count as committed, because clients and watchers may already have
   * seen them.
   */
  forget(id: MemberId, isMidStep: boolean): void {
    const tracked = this.#tracked.get(id);
    if (isMidStep && tracked !== undefined) this.#checkApplied(id, tracked);
    this.#tracked.delete(id);
    this.memberRules.forget(id);
    if (isMidStep) this.#crashedMidStep.add(id);
  }

  /** Called after each step of the member. */
  step(id: MemberId): void {
    const tracked = this.#tracked.get(id);
    if (tracked === undefined) return;
    const { raft } = tracked.replica;
    this.#checkCore(tracked, raft);
    this.#checkDurableBeforeSend(id, raft);
    this.#checkLeader(id, raft, tracked);
    this.#checkApplied(id, tracked);
    recordDurableState(tracked.durable, raft);
    this.#checkCommit(id, tracked, raft);
    tracked.config = raft.core.config;
    this.memberRules.step(id, tracked.observed);
  }

  #checkCore(tracked: TrackedMember, raft: Raft): void {
    const { log } = raft.core;
    tracked.stepsUnchecked += 1;
    const { before } = tracked;
    const after = checkTransition(before, raft);
    const isDue = tracked.stepsUnchecked * FULL_CHECK_ENTRIES >= log.lastIndex - log.compactedIndex;
    if (isDue || after.role !== before.role) {
      tracked.stepsUnchecked = 0;
      checkState(raft);
    }
    tracked.before = after;
  }

  /**
   * Checks the messages that a member is about to send without waiting for a disk write. Any term, vote or log entry
   * that such a message promises must already be durable.
   */
  #checkDurableBeforeSend(id: MemberId, { core }: Raft): void {
    const { messages } = core;
    if (messages.length === 0) return;
    for (const message of messages) {
      if (!isDurable(message, core)) {
        violated(
          'early promise',
          `member ${id} is about to send ${JSON.stringify(message)} before its state is durable`,
        );
      }
    }
  }

  #checkLeader(id: MemberId, raft: Raft, tracked: TrackedMember): void {
    if (raft.role !== 'leader') return;
    const known = this.#leaders.get(raft.term);
    if (known !== id) this.#checkNewLeader(id, raft, tracked, known);
  }

  #checkNewLeader(id: MemberId, raft: Raft, tracked: TrackedMember, known: MemberId | undefined): void {
    require(known === undefined, 'election safety', () =>
      `members ${known} and ${id} are both leaders in term ${raft.term}`);
    this.#leaders.set(raft.term, id);
    tracked.commitSeen = raft.commit;

    for (let index = this.#lastAppliedIndex; index > 0; index -= 1) {
      const committed = this.#committed[index];
      if (committed === undefined || committed.knownInTerm >= raft.term) continue;
      const term = raft.entryTerm(index);
      const hasEntry = term === undefined ? index < raft.core.log.compactedIndex : term === committed.term;
      require(hasEntry, 'leader completeness', () => {
        return (
          `leader ${id} of term ${raft.term} has term ${term} at index ${index}, ` +
          `but the committed entry has term ${committed.term}`
        );
      });
      break;
    }
  }

  #checkApplied(id: MemberId, tracked: TrackedMember): void {
    const { state, raft } = tracked.replica;
    const now = state.appliedIndex;
    if (now === tracked.applied) return;
    if (now < tracked.applied) {
      violated('monotonic', `member ${id}: applied index went from ${tracked.applied} to ${now}`);
    }

    const { log } = raft.core;
    for (let index = Math.max(tracked.applied, log.compactedIndex) + 1; index <= now; index += 1) {
      const entry = log.entry(index);
      this.#compare(id, entry);
      this.#recordCommitted(entry, raft.term);
    }

    const { revision } = state.store;
    if (revision < tracked.revision) {
      violated('monotonic', `member ${id}: revision went from ${tracked.revision} to ${revision}`);
    }

    this.#checkPosition(id, tracked.replica);
    tracked.applied = now;
    tracked.revision = revision;
  }

  #recordCommitted(entry: Entry, knownInTerm: number): void {
    const { index, term, data, type } = entry;
    if (this.#committed[index] !== undefined) return;
    const checksum = this.#platform.crc32(data, 0);
    this.#committed[index] = { term, checksum, knownInTerm };
    this.#lastAppliedIndex = Math.max(this.#lastAppliedIndex, index);
    this.#checkWriteUnique(entry, checksum);
    if (type === 'config') this.#lastConfig = Math.max(this.#lastConfig, index);
    this.onCommitted(entry);
  }

  /**
   * Checks that no put or transaction commits twice. Each of these commands carries a unique value, so a repeat is a
   * bug. Deletes and compactions are not checked, because clients may send identical ones. A command with a request id
   * may commit twice: see applied-once.ts.
   */
  #checkWriteUnique({ index, type, data }: Entry, checksum: number): void {
    if (type === 'config' || !containsCommand(data)) return;
    const { operation, requestId } = decodeCommand(this.#platform, data);
    const { kind } = operation;
    if ((kind !== 'put' && kind !== 'txn') || requestId !== undefined) return;
    const beginning = this.#platform.latin1(data, 0, Math.min(data.length, FINGERPRINT_BYTES));
    this.memberRules.recordCommittedWrite(index, `${kind} of ${data.length} bytes, ${checksum}, ${beginning}`);
  }

  #checkPosition(id: MemberId, { state, snapshots }: Replica): void {
    this.onStateAdvanced(id, state);

    const { position, store, memberList } = state;
    if (memberList.check?.result === 'different' && !this.statesMayDiffer) {
      violated('equal hashes', JSON.stringify(memberList.check));
    }
    if (snapshots.hasFormerState && !this.statesMayDiffer) {
      violated('equal hashes', `the state of member ${id} does not match a snapshot`);
    }

    const { index, term } = position;
    const committed = this.#committed[index];
    const known = this.#revisions.get(index) ?? store.revision;
    this.#revisions.set(index, known);
    if (known === store.revision && (committed === undefined || committed.term === term)) return;
    violated(
      'state machine safety',
      `member ${id} is at revision ${store.revision} after entry ${index} of term ${term}, ` +
        `but another member had revision ${known} and term ${committed?.term}`,
    );
  }

  #compare(id: MemberId, entry: Entry): void {
    const committed = this.#committed[entry.index];
    if (committed === undefined) return;
    if (committed.term === entry.term && committed.checksum === this.#platform.crc32(entry.data, 0)) return;
    violated(
      'state machine safety',
      `member ${id} applied an entry (term ${entry.term}) at index ${entry.index} ` +
        `that differs from the committed entry (term ${committed.term})`,
    );
  }

  /**
   * Checks a leader's new commit index. The entry there must be from the leader's own term (Raft paper 5.4.2), and a
   * majority must have it on disk.
   */
  #checkCommit(id: MemberId, tracked: TrackedMember, raft: Raft): void {
    if (raft.role !== 'leader' || raft.commit <= tracked.commitSeen) return;
    const index = raft.commit;
    tracked.commitSeen = index;

    const term = raft.entryTerm(index);
    if (term !== raft.term) {
      violated(
        'commit of own term',
        `leader ${id} of term ${raft.term} committed entry ${index} from term ${term} by counting replicas`,
      );
    }

    const { config } = raft.core;
    if (this.#isOnQuorum(tracked.config, index, term) || this.#isOnQuorum(config, index, term)) return;
    const { voters, votersOutgoing } = config;
    const durableAt = [...voters, ...votersOutgoing].filter((member) => this.#hasEntry(member, index, term));
    violated(
      'durable quorum',
      `member ${id} committed entry ${index} of term ${term} with voters [${voters.join()}|${votersOutgoing.join()}], ` +
        `but the entry is durable only on ${durableAt.join()}`,
    );
  }

  #isOnQuorum({ voters, votersOutgoing }: ConfigState, index: number, term: number): boolean {
    return this.#isOnMajority(voters, index, term) && this.#isOnMajority(votersOutgoing, index, term);
  }

  #isOnMajority(half: readonly MemberId[], index: number, term: number): boolean {
    let copies = 0;
    for (const member of half) if (this.#hasEntry(member, index, term)) copies += 1;
    return half.length === 0 || copies > half.length / 2;
  }

  #hasEntry(member: MemberId, index: number, term: number | undefined): boolean {
    if (this.#crashedMidStep.has(member)) return true;
    const durable = this.#durableStates.get(member);
    if (durable === undefined || durable.lastIndex < index) return false;
    const raft = this.#tracked.get(member)?.replica.raft;
    const own = raft?.entryTerm(index);
    // A term is undefined if the entry was compacted. Only committed entries are compacted, and all logs agree on a
    // committed entry.
    return own === undefined || term === undefined || own === term;
  }
}

function isDurable(message: Message, { hardStatePersisted: durable, log }: Raft['core']): boolean {
  if (message.type === 'vote') return durable.term >= message.term;
  if (message.type === 'vote-response' && message.granted) {
    return durable.term > message.term || (durable.term === message.term && durable.vote === message.to);
  }
  if (message.type === 'append-response' && !message.rejected) return log.persistedIndex >= message.index;
  return true;
}

function recordDurableState(durable: DurableState, raft: Raft): void {
  const { hardStatePersisted, log } = raft.core;
  durable.term = hardStatePersisted.term;
  durable.vote = hardStatePersisted.vote;
  const lastTerm = raft.entryTerm(log.persistedIndex);
  // Right after a snapshot is installed, the log may not be persisted yet. In that case use the snapshot's position as
  // the last durable entry, because the snapshot file is already on disk.
  durable.lastIndex = lastTerm === undefined ? log.compactedIndex : log.persistedIndex;
  durable.lastTerm = lastTerm ?? log.compactedTerm;
}
