/**
 * A test cluster member: a Raft core that sends, writes and applies one step at a time. A crash loses unfinished
 * writes. The state machine is simply the list of applied entries.
 */
import { assert } from '@quorate/common/assert';
import type {
  Entry,
  HardState,
  InitialState,
  MemberId,
  Message,
  RaftConfig,
  Ready,
  SnapshotMetadata,
} from '../common/types.js';
import { EMPTY_CONFIG } from '../config/config-change.js';
import { describeEntry } from '../describe.js';
import { checkState, checkTransition, type RaftSnapshot, snapshotState } from '../invariants.js';
import { Raft } from '../raft.js';

/** Snapshot of the test state machine, which is a list of the applied entries, formatted as text by describe.ts. */
export interface MachineState {
  readonly metadata: SnapshotMetadata;
  readonly history: readonly string[];
}

export interface DurableState {
  hardState: HardState;
  /** Last snapshot; the log begins after it. */
  snapshot: MachineState;
  entries: readonly Entry[];
}

/** Disk of a member that has never run. */
export function emptyDisk(): DurableState {
  const metadata: SnapshotMetadata = { index: 0, term: 0, config: EMPTY_CONFIG };
  return { hardState: { term: 0, vote: 0, commit: 0 }, snapshot: { metadata, history: [] }, entries: [] };
}

export class TestMember {
  readonly id: MemberId;
  readonly disk: DurableState;
  readonly #config: RaftConfig;
  readonly #onChange: (member: TestMember) => void;
  /** Undefined while the member is down. */
  #raft: Raft | undefined;
  history: string[] = [];
  appliedIndex = 0;
  /**
   * Output batches (Readys) whose disk writes are in progress, oldest first. Each comes with its snapshot data, if any.
   */
  readonly writing: { readonly ready: Ready; readonly state: MachineState | undefined }[] = [];
  readonly applying: Entry[] = [];
  /** Received snapshot data, by index. */
  readonly #received: Map<number, MachineState> = new Map();

  constructor(config: RaftConfig, disk: DurableState, onChange: (member: TestMember) => void) {
    this.id = config.id;
    this.disk = disk;
    this.#config = config;
    this.#onChange = onChange;
    this.start();
  }

  get up(): boolean {
    return this.#raft !== undefined;
  }

  get raft(): Raft {
    assert(this.#raft !== undefined, () => `member ${this.id} is down`);
    return this.#raft;
  }

  get hasDuties(): boolean {
    return this.raft.hasReady() || this.writing.length > 0 || this.applying.length > 0;
  }

  start(): void {
    const { hardState, snapshot, entries } = this.disk;
    const { index, term } = snapshot.metadata;
    const initial: InitialState = { hardState, applied: snapshot.metadata, compacted: { index, term }, entries };
    this.#raft = new Raft(this.#config, initial);
    this.history = [...snapshot.history];
    this.appliedIndex = index;
    checkState(this.#raft);
  }

  /** Stops the member and loses everything that is not durable. */
  crash(): void {
    this.#raft = undefined;
    this.writing.length = 0;
    this.applying.length = 0;
    this.#received.clear();
  }

  /** Passes one input to the Raft core, and checks the invariants of the resulting state and of the state change. */
  run<T>(input: (raft: Raft) => T): T {
    const before: RaftSnapshot = snapshotState(this.raft);
    const result = input(this.raft);
    checkState(this.raft);
    checkTransition(before, this.raft);
    this.#onChange(this);
    return result;
  }

  /** Receives a message. For a snapshot, stores the data before passing the message to the core. */
  receive(message: Message, state: MachineState | undefined): void {
    if (state !== undefined) this.#received.set(state.metadata.index, state);
    this.run((raft) => raft.step(message));
  }

  /**
   * Takes the Raft core's next output batch (Ready), and queues its disk write and its committed entries. The caller
   * sends the batch's messages.
   */
  take(): Ready {
    const promised = this.raft.hasReady();
    const ready = this.run((raft) => raft.ready());
    assert(promised === !isEmpty(ready), () => `hasReady() said ${promised} before ${JSON.stringify(ready)}`);

    let state: MachineState | undefined;
    if (ready.snapshot !== undefined) {
      state = this.#received.get(ready.snapshot.index);
      assert(state !== undefined, () => `no data for snapshot ${ready.snapshot?.index}`);
      this.#received.clear();
      this.history = [...state.history];
      this.appliedIndex = state.metadata.index;
      this.applying.length = 0;
    }

    this.writing.push({ ready, state });
    this.applying.push(...ready.committedEntries);
    return ready;
  }

  /**
   * Completes the oldest disk write, and returns the output batch (Ready) that requested it. The caller must send the
   * batch's `messagesAfterPersist`, then call reportPersisted().
   */
  write(): Ready {
    const oldest = this.writing.shift();
    assert(oldest !== undefined, () => `member ${this.id} has no write in progress`);

    const { ready, state } = oldest;
    const { disk } = this;
    if (state !== undefined) {
      disk.snapshot = state;
      disk.entries = [];
    }

    const first = ready.entries[0];
    if (first !== undefined) {
      const kept = disk.entries.filter(({ index }) => index < first.index);
      const last = kept.at(-1)?.index ?? disk.snapshot.metadata.index;
      assert(last === first.index - 1, () => `n${this.id} writes ${first.index} after ${last}`);
      disk.entries = [...kept, ...ready.entries];
    }

    if (ready.hardState !== undefined) disk.hardState = ready.hardState;
    return ready;
  }

  reportPersisted(ready: Ready): void {
    this.run((raft) => raft.persisted(ready.id));
  }

  /** Applies up to `count` committed entries. */
  apply(count: number = Number.POSITIVE_INFINITY): readonly Entry[] {
    const entries = this.applying.splice(0, count);
    for (const entry of entries) {
      assert(
        entry.index === this.appliedIndex + 1,
        () => `n${this.id} applies ${entry.index} after ${this.appliedIndex}`,
      );
      this.history.push(describeEntry(entry));
      this.appliedIndex = entry.index;
      if (entry.type === 'config') this.run((raft) => raft.applyConfigChange(entry));
    }
    if (entries.length > 0) this.run((raft) => raft.applied(this.appliedIndex));
    return entries;
  }

  /** Returns a snapshot of the current state machine. */
  machineState(): MachineState {
    const index = this.appliedIndex;
    const metadata = { index, term: this.raft.entryTerm(index) as number, config: this.raft.config };
    return { metadata, history: [...this.history] };
  }

  /** Saves a snapshot of the applied state and drops the log up to `index`. */
  compact(index: number): void {
    // Skip compaction if a received snapshot is about to replace the state.
    if (this.raft.appliedIndex !== this.appliedIndex) return;
    const state = this.machineState();
    // Save the snapshot only if no writes are in flight. Otherwise a write could later add entries that the snapshot
    // already covers.
    if (index === state.metadata.index && this.writing.length === 0) {
      this.disk.snapshot = state;
      this.disk.entries = this.disk.entries.filter((entry) => entry.index > index);
    }
    this.run((raft) => raft.compact(index));
  }
}

function isEmpty(ready: Ready): boolean {
  const { softState, hardState, snapshot, entries, committedEntries, messages, messagesAfterPersist, readStates } =
    ready;
  const lists = [entries, committedEntries, messages, messagesAfterPersist, readStates];
  return (
    softState === undefined && hardState === undefined && snapshot === undefined && lists.every((x) => x.length === 0)
  );
}
