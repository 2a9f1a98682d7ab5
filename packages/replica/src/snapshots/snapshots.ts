/**
 * Manages a member's snapshots: takes local ones, sends them to lagging followers, and receives them from the leader.
 * Only the newest snapshot file is kept.
 */

import { assert } from '@quorate/common/assert';
import type { Clock, Disk, DiskError, Platform, Random, Tracer } from '@quorate/io';
import type { InstallSnapshotMessage, MemberId, Message, Raft } from '@quorate/raft';
import type { PeerMessage, SnapshotAck, SnapshotBegin, SnapshotChunk } from '@quorate/transport/wire';
import type { SnapshotFile, Wal } from '@quorate/wal';
import { REPLICA_LIMITS, SNAPSHOT_LOG_BYTES_MIN } from '../common/limits.js';
import type { ReplicaOptions } from '../common/options.js';
import type { LogWindow } from '../compaction/log-window.js';
import type { ReplicatedState } from '../state/replicated-state.js';
import type { WorkListener } from '../state/work-meter.js';
import { findContradiction } from './contradiction.js';
import { recoverFormerStates, saveFormerState, unusedFormerStateName } from './former-state.js';
import { type ArrivedSnapshot, SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';
import { SnapshotTaker } from './snapshot-taker.js';

/** A transfer fails if it gets no response for this many election timeouts, and the follower ignores heartbeats too. */
const GIVE_UP_ELECTIONS = 20;
/** Upper bound of the random initial transfer id. Leaves room to count upwards without reaching 2^53. */
const TRANSFER_ID_BOUND = 2 ** 52;
/**
 * Staggers the voters' snapshot thresholds, so that they do not take snapshots at the same time. Example: if this
 * constant is 8, the first voter uses 8/8 of the base threshold, the second 9/8, and the third 10/8.
 */
const SNAPSHOT_STAGGER = 8;
/**
 * Pause before an early snapshot, for each MiB of the state. The pause keeps early snapshots at a few percent of the
 * CPU time.
 */
const EARLY_PAUSE_MS_PER_MIB = 1_000;
const EARLY_PAUSE_MS_MIN = 2_000;
/**
 * Bytes that an early snapshot must spare a restart, as a share of the regular threshold: 4 MiB, or more if that was
 * raised.
 */
const EARLY_SAVED_SHARE = 1 / 8;

export interface SnapshotsDependencies {
  readonly disk: Disk;
  readonly platform: Platform;
  readonly trace: Tracer;
  readonly clock: Clock;
  readonly random: Random;
  readonly raft: Raft;
  readonly wal: Wal;
  readonly window: LogWindow;
  readonly state: () => ReplicatedState;
  /** Whether a received state belongs to another history than this member's log [M9]. */
  readonly isOtherHistory: (state: ReplicatedState) => boolean;
  /** Whether this member may begin to send its state to `to`. */
  readonly maySendSnapshotTo: (to: MemberId) => boolean;
  /** Whether a comparison of the members suggests that this member's state may be wrong. */
  readonly isStateSuspect: () => boolean;
  sendPeer(to: MemberId, message: PeerMessage): void;
  /** The disk failed: this member must stop. */
  failed(error: DiskError): void;
  requestTurn(): void;
  readonly took: WorkListener['took'];
}

/** Counts of the snapshots exchanged with one peer since this member started. */
export interface ExchangedSnapshots {
  sent: number;
  sendFailures: number;
  received: number;
}

export class Snapshots {
  readonly #options: ReplicaOptions;
  readonly #deps: SnapshotsDependencies;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #taker: SnapshotTaker;
  /** The newest durable snapshot. */
  #newest: SnapshotFile | undefined;
  /** A received snapshot that Raft has not yet accepted or rejected. */
  #arrived: ArrivedSnapshot | undefined;
  /** ReplicatedState.workBytes at the newest snapshot, or at the one that is being taken. */
  #coveredWorkBytes = 0;
  #aborted = false;
  /** True if the next tick starts a snapshot, however short the log is. */
  #isRequested = false;
  /**
   * True if the snapshot that is being taken is an early one or was requested by takeSoon(). Its failure does not halt
   * the member.
   */
  #isOnDemand = false;
  /** Ticks since the member started, or began its last snapshot. */
  #ticksSinceBegun = 0;
  /** Keyspace.likelyStreamBytes when the last snapshot began. */
  #estimatedBytes = 0;
  /**
   * Bytes by which the last snapshot exceeded that estimate, which omits users and sessions. Undefined if that snapshot
   * has not succeeded.
   */
  #uncountedBytes: number | undefined = 0;
  takenTotal = 0;
  /** Whether the data directory holds a state that was saved because a received snapshot contradicted it. */
  hasFormerState: boolean;
  /** Snapshot transfer counters for each peer, by member id. */
  readonly #exchanged = new Map<MemberId, ExchangedSnapshots>();

  constructor(options: ReplicaOptions, newest: SnapshotFile | undefined, deps: SnapshotsDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#newest = newest;
    const { disk, platform, trace, clock, took } = deps;
    this.hasFormerState = recoverFormerStates(disk);

    const { electionTicks, tickMs, snapshotBytesPerSecondMax } = options;
    const send = (to: MemberId, message: PeerMessage): void => deps.sendPeer(to, message);
    const requestTurn = (): void => deps.requestTurn();
    const failed = (error: DiskError): void => deps.failed(error);
    const { snapshotChunkBytes: chunkBytes, snapshotSliceBytes: sliceBytes } = { ...REPLICA_LIMITS, ...options.limits };
    const giveUpTicks = GIVE_UP_ELECTIONS * electionTicks;

    this.#sender = new SnapshotSender({
      chunkBytes,
      firstTransferId: 1 + deps.random.stream('transfer-ids').integer(TRANSFER_ID_BOUND),
      bytesPerTickMax: Math.max(1, Math.floor((snapshotBytesPerSecondMax * tickMs) / 1000)),
      resendTicks: electionTicks,
      window: deps.window,
      isActive: (to) => deps.raft.status().progress.some(({ member, isActive }) => member === to && isActive),
      giveUpTicks,
      trace,
      send,
      finished: (to, outcome) => {
        const exchanged = this.exchangedWith(to);
        if (outcome === 'finished') exchanged.sent += 1;
        else exchanged.sendFailures += 1;
        deps.raft.reportSnapshot(to, outcome);
        requestTurn();
      },
    });

    const arrived = (snapshot: ArrivedSnapshot): void => this.#passToRaft(snapshot);
    const ends = { arrived, failed, requestTurn, clock, took };
    const prepareToReplaceState = this.#saveStateIfContradicted.bind(this);
    this.#receiver = new SnapshotReceiver({
      disk,
      platform,
      ids: options,
      giveUpTicks,
      trace,
      send,
      prepareToReplaceState,
      ...ends,
    });

    const taken = (snapshot: SnapshotFile): void => {
      this.takenTotal += 1;
      this.#uncountedBytes = Math.max(0, snapshot.bytes - this.#estimatedBytes);
      this.#supersede(snapshot);
    };
    // Only log these two failures. A requested snapshot replaces a damaged file, and `not-found` means that another
    // program removes files. A member that halted for either failure could lose the only intact copy, in its memory.
    const notTaken = (error: DiskError): void =>
      this.#isOnDemand || error.code === 'not-found'
        ? trace.event('file-check-failed', { reason: error.message })
        : failed(error);
    const outcomes = { ...ends, taken, failed: notTaken };
    this.#taker = new SnapshotTaker({ disk, platform, ids: options, trace, sliceBytes, ...outcomes });
  }

  exchangedWith(member: MemberId): ExchangedSnapshots {
    const exchanged = this.#exchanged.get(member) ?? { sent: 0, sendFailures: 0, received: 0 };
    this.#exchanged.set(member, exchanged);
    return exchanged;
  }

  /** Index of the newest durable snapshot; 0 if there is none. */
  get index(): number {
    return this.#newest?.index ?? 0;
  }

  get newest(): SnapshotFile | undefined {
    return this.#newest;
  }

  /**
   * Asks for a snapshot, or hurries the one under way. It may have the index of the newest one, and then replaces that
   * file.
   */
  takeSoon(): void {
    this.#taker.liftRateLimit();
    this.#isRequested = !this.#taker.active && !this.#receiver.active && this.#deps.state().appliedIndex > 0;
  }

  /** Hurries a due snapshot, and returns true while it runs. A failure does not halt the stopping member. */
  catchUp(): boolean {
    const hasFailed = this.#uncountedBytes === undefined;
    if (!hasFailed && this.#isDue()) this.#maybeTake();
    if (!this.#taker.active) return false;

    this.#isOnDemand = true;
    this.#taker.liftRateLimit();
    this.#deps.requestTurn();
    return true;
  }

  /** True while a snapshot from the leader is being received or loaded. */
  get isReceiving(): boolean {
    return this.#receiver.active;
  }

  /** A snapshot is being taken, sent or received. */
  get isBusy(): boolean {
    return this.#taker.active || this.isReceiving || this.floorIndex !== Number.POSITIVE_INFINITY;
  }

  /** The index of the oldest snapshot that is still being sent. Log entries after this index must stay in memory. */
  get floorIndex(): number {
    return this.#sender.floorIndex;
  }

  /** True if taking or sending a snapshot may need another iteration of the main loop. */
  get hasSlice(): boolean {
    return this.#taker.hasSlice || this.#sender.hasChunk;
  }

  /**
   * Sends the current state to a follower as a snapshot. The state must still be at the index in the message, so call
   * this before applying any more entries.
   */
  send(message: InstallSnapshotMessage): void {
    if (!this.#deps.maySendSnapshotTo(message.to)) {
      // Raft asks again after the follower's next response to a heartbeat.
      this.#deps.raft.reportSnapshot(message.to, 'failed');
      return;
    }
    assert(
      !this.#deps.state().memberList.differs(this.#options.memberId),
      '[V4] a diverged member must not send a snapshot',
    );
    const state = this.#deps.state().freeze(this.#options.memberId);
    assert(
      state.metadata.index === message.snapshot.index,
      () => `the snapshot to send is at index ${message.snapshot.index}, but the state is at ${state.metadata.index}`,
    );
    this.#sender.start(message.to, message.term, state);
  }

  receive(from: MemberId, message: SnapshotBegin | SnapshotChunk | SnapshotAck): void {
    switch (message.kind) {
      case 'snapshot-begin':
        this.#receiveBegin(from, message);
        break;
      case 'snapshot-chunk':
        this.#receiver.chunk(from, message);
        break;
      case 'snapshot-ack':
        this.#sender.acknowledge(from, message);
        break;
    }
  }

  tick(): void {
    this.#sender.tick();
    this.#receiver.tick(this.#deps.raft);
    this.#taker.tick();
    this.#ticksSinceBegun += 1;
    this.#maybeTake();
  }

  /**
   * Advances the snapshot work and returns the number of bytes serialised. Call this once per iteration of the main
   * loop, after handling Raft's output (a Ready). A received snapshot that Raft has not accepted by then is discarded.
   */
  turn(): number {
    const arrived = this.#arrived;
    if (arrived !== undefined) {
      this.#arrived = undefined;
      this.#deps.trace.event('snapshot-rejected', { index: arrived.metadata.index, from: arrived.from });
      this.#remove(arrived.file);
      arrived.done('rejected');
    }
    this.#receiver.turn();
    const sentBytes = this.#sender.pump();
    if (this.#sender.hasChunk) this.#deps.requestTurn();
    return sentBytes + this.#taker.step(this.#deps.raft.persistedIndex);
  }

  /**
   * Returns the received snapshot that Raft has accepted. The caller must replace the member's state with it, then call
   * installed().
   */
  takeArrived(index: number): ArrivedSnapshot {
    const arrived = this.#arrived;
    assert(arrived?.metadata.index === index, () => `no snapshot was received for index ${index}`);
    this.#arrived = undefined;
    this.#taker.abort();
    this.#coveredWorkBytes = 0;
    arrived.state.restoreOrigin(this.#options.memberId, arrived.from);
    this.exchangedWith(arrived.from).received += 1;
    this.#deps.trace.event('snapshot-installed', { index, from: arrived.from });
    return arrived;
  }

  /**
   * True if the message has entries that must be dropped, because another leader's snapshot is about to be installed.
   * Until then, nothing has compared the two leaders' histories.
   */
  mustDrop({ type, from }: Message): boolean {
    return this.#arrived !== undefined && type === 'append' && this.#arrived.from !== from;
  }

  /** Call once the log has been durably reset to begin after this snapshot. */
  installed(arrived: ArrivedSnapshot): void {
    this.#supersede(arrived.file);
    arrived.done('installed');
  }

  /** Cancels snapshot transfers to former members. */
  membersChanged(members: ReadonlySet<MemberId>): void {
    this.#sender.dropAllBut(members);
  }

  failTransfers(): void {
    this.#sender.failAll();
  }

  leadershipLost(): void {
    this.#sender.stop();
  }

  abort(): void {
    this.#aborted = true;
    this.#taker.abort();
    this.#receiver.abort();
    this.#sender.stop();
  }

  #receiveBegin(from: MemberId, begin: SnapshotBegin): void {
    if (begin.metadata.index > this.#deps.raft.commit) {
      this.#receiver.begin(from, begin);
      return;
    }
    // Skip the transfer, because this member already has the entries that the snapshot covers. Raft's response tells
    // the leader how far this member's log reaches.
    this.#stepInstall(from, begin);
    this.#deps.sendPeer(from, { kind: 'snapshot-ack', transferId: begin.transferId, offset: 0, status: 'installed' });
  }

  /** Saves this member's state if `later` contradicts it, unless a majority has already found this member to differ. */
  *#saveStateIfContradicted(later: ReplicatedState, from: MemberId): Generator<void, void> {
    const { disk, platform, trace } = this.#deps;
    const own = this.#deps.state();
    if (own.memberList.differs(this.#options.memberId) || this.#deps.isOtherHistory(later)) return;

    const slices = findContradiction(own, later, platform);
    let slice = slices.next();
    for (; slice.done !== true; slice = slices.next()) yield this.#deps.requestTurn();
    const reason = slice.value;
    if (reason === undefined) return;

    const { revision } = own.store;
    const saving = { isDone: false };
    const isWanted = (): boolean => !this.#aborted;
    const name = unusedFormerStateName(disk);
    saveFormerState({ disk, platform, ids: this.#options, name }, own.freeze(), isWanted, (error) => {
      if (error !== undefined) return this.#deps.failed(error);
      saving.isDone = true;
      this.hasFormerState = true;
      trace.event('snapshot-contradicts', { from, reason, revision, kept: name });
      this.#deps.requestTurn();
    });

    while (!saving.isDone) yield;
  }

  /** Passes a fully received snapshot to Raft, which accepts or rejects it in the next iteration of the main loop. */
  #passToRaft(arrived: ArrivedSnapshot): void {
    if (this.#aborted) return;
    this.#arrived = arrived;
    // The next turn rejects a snapshot that Raft has not taken.
    if (!this.#deps.isOtherHistory(arrived.state)) this.#stepInstall(arrived.from, arrived);
    this.#deps.requestTurn();
  }

  #stepInstall(from: MemberId, { term, metadata: snapshot }: Pick<SnapshotBegin, 'term' | 'metadata'>): void {
    this.#deps.raft.step({ type: 'install-snapshot', from, to: this.#options.memberId, term, snapshot });
  }

  #maybeTake(): void {
    if (this.#taker.active || this.#receiver.active) return;
    const isNeeded = this.#isRequested || this.#isDue();
    const isEarly = !isNeeded && this.#wouldHalveRestart();
    this.#deps.window.isSnapshotWaiting = isEarly && !this.#mayDropLogEarly();
    if (!(isNeeded || isEarly) || this.#deps.window.isSnapshotWaiting) return;

    this.#isRequested = false;
    this.#isOnDemand = !this.#isDue();
    this.#ticksSinceBegun = 0;
    this.#estimatedBytes = this.#deps.state().store.keyspace.likelyStreamBytes;
    this.#uncountedBytes = undefined;
    this.#coveredWorkBytes = this.#deps.state().workBytes;
    this.#taker.start(this.#deps.state().freeze(this.#options.memberId));
  }

  /** Bytes of log that a restart would replay, with the work of their entries. */
  get #replayBytes(): number {
    return this.#deps.wal.bytesAfter(this.index) + this.#deps.state().workBytes - this.#coveredWorkBytes;
  }

  /**
   * Whether an early snapshot pays: a restart would read twice the state's size, as after a queue's jobs are done or
   * compacted.
   */
  #wouldHalveRestart(): boolean {
    const { store, appliedIndex } = this.#deps.state();
    if (appliedIndex <= this.index || this.#uncountedBytes === undefined) return false;
    const { tickMs, snapshotLogBytesMin } = this.#options;
    const stateBytes = store.keyspace.likelyStreamBytes + this.#uncountedBytes;
    const pauseMs = Math.max(EARLY_PAUSE_MS_MIN, (stateBytes / 2 ** 20) * EARLY_PAUSE_MS_PER_MIB);
    if (this.#ticksSinceBegun * tickMs < pauseMs) return false;
    const savedBytes = (this.#newest?.bytes ?? 0) + this.#replayBytes - stateBytes;
    const savedBytesMin = Math.max(snapshotLogBytesMin, SNAPSHOT_LOG_BYTES_MIN) * EARLY_SAVED_SHARE;
    return savedBytes >= Math.max(savedBytesMin, stateBytes) * this.#staggerFactor();
  }

  #mayDropLogEarly(): boolean {
    // A restart undoes a flipped bit in memory, unless a snapshot has stored it.
    if (this.#deps.isStateSuspect()) return false;
    const { memberList, appliedIndex } = this.#deps.state();
    if (memberList.timeline === undefined) return true;
    // After a restart, the backup can upload only the entries that follow the snapshot. A member that runs without its
    // backup settings for a while, as in a maintenance script, has uploaded nothing.
    const { neededFrom, recordedUploadIndex } = this.#deps.window;
    if (!Number.isFinite(neededFrom) || neededFrom < appliedIndex) return false;
    // A member that restarts with neither the entries nor a record of their upload cannot tell its files from a
    // clone's.
    return recordedUploadIndex >= appliedIndex;
  }

  #isDue(): boolean {
    const { store, appliedIndex } = this.#deps.state();
    if (appliedIndex <= this.index) return false;
    // Take a snapshot when the log outgrows the serialised state or the last snapshot, whichever is smaller. Without
    // the second limit, a growing state could postpone snapshots forever.
    //
    // The state's size in memory would be a poor threshold: it can be three times the serialised size, so restarts
    // would replay more log.
    const bytes = Math.min(store.streamBytes, this.#newest?.bytes ?? 0);
    const dueBytes = Math.max(this.#options.snapshotLogBytesMin, bytes) * this.#staggerFactor();
    return this.#replayBytes >= dueBytes;
  }

  /**
   * Returns the factor by which this voter raises its snapshot threshold. Each voter gets a different factor, so that
   * the voters do not all take snapshots at the same time.
   */
  #staggerFactor(): number {
    const { voters } = this.#deps.state().config;
    return 1 + Math.max(0, voters.indexOf(this.#options.memberId)) / SNAPSHOT_STAGGER;
  }

  /**
   * Makes `snapshot` the newest one, then deletes the previous snapshot and the obsolete log entries. `snapshot` must
   * be durable.
   */
  #supersede(snapshot: SnapshotFile): void {
    const former = this.#newest;
    this.#newest = snapshot;
    if (former !== undefined) this.#remove(former);
    this.#deps.wal.release(snapshot.index, this.#logRemoveFailure);
  }

  /**
   * Deletes a snapshot's file, unless the newest snapshot uses the same file. That happens if they have the same index
   * and term.
   */
  #remove(snapshot: SnapshotFile): void {
    if (snapshot.file !== this.#newest?.file) this.#deps.disk.remove(snapshot.file, this.#logRemoveFailure);
  }

  /** Ignores a failed removal: the next start removes the file. */
  readonly #logRemoveFailure = (error: DiskError | undefined): void => {
    if (error !== undefined) this.#deps.trace.event('remove-failed', { reason: error.message });
  };
}
