/**
 * Simulates one member, including its crashes and restarts. It drives a Raft core (see the README of @quorate/raft) and
 * applies committed entries to the user's state machine. Completed disk writes survive a crash. The member works in
 * three kinds of step:
 *
 *   turn    takes one Ready: sends its messages, starts its write, queues its committed entries
 *   write   completes the oldest disk write and sends the messages that were waiting for it
 *   apply   applies committed entries after a delay and responds to the clients
 */
import { describeEntries, type MemberId } from '@quorate/raft';
import type { MachineState, RaftCluster, TestMember } from '@quorate/raft/testing';
import type { EventLog } from '../world/event-log.js';
import type { SeededRandom, Stream } from '../world/random.js';
import type { EventQueue } from '../world/schedule.js';
import type { Machine, MachineUnderTest } from './machine.js';
import type { MachineScenario } from './machine-scenario.js';

export type ProposalResult =
  | { readonly kind: 'response'; readonly response: Uint8Array }
  /** The command was not executed. `leader` is the current leader, as far as the refusing member knows. */
  | { readonly kind: 'refused'; readonly leader: MemberId };

interface PendingProposal {
  readonly term: number;
  readonly done: (result: ProposalResult) => void;
}

/**
 * The state and services that a MachineHost, one simulated member, needs from the simulated cluster. MachineCluster
 * (group.ts) implements this interface.
 */
export interface HostDependencies {
  readonly scenario: MachineScenario;
  readonly underTest: MachineUnderTest;
  readonly random: SeededRandom;
  readonly schedule: EventQueue;
  readonly log: EventLog;
  readonly cluster: RaftCluster;
  readonly isInjectingFaults: boolean;
  crashes: number;
  /** Sends the messages that the host's core has produced. Snapshot messages carry the machine's current state. */
  flush(host: MachineHost): void;
  saveSnapshot(state: MachineState, snapshot: Uint8Array): void;
  /** Returns a snapshot's bytes. Returns undefined if `state` is the initial state, for which no snapshot was taken. */
  snapshotOf(state: MachineState): Uint8Array | undefined;
  /** Checks that the entry at `index` produces the same response on every member, including after restarts. */
  checkResponse(host: MachineHost, index: number, response: Uint8Array): void;
}

export class MachineHost {
  readonly name: string;
  readonly member: TestMember;
  readonly #deps: HostDependencies;
  readonly #random: Stream;
  readonly #tickMs: number;
  #machine: Machine;
  #incarnation = 1;
  #isPaused = false;
  #backlog: (() => void)[] = [];
  #turnRequested = false;
  /** Time until which the disk hangs. */
  #hangsUntilMs = 0;
  /** Pending client requests, by log index. */
  readonly #pending = new Map<number, PendingProposal>();

  constructor(deps: HostDependencies, member: TestMember) {
    this.name = `n${member.id}`;
    this.member = member;
    this.#deps = deps;
    this.#random = deps.random.stream(this.name);
    const { tickMs, clockSkew } = deps.scenario;
    this.#tickMs = tickMs * this.#random.between(1 - clockSkew, 1 + clockSkew);
    this.#machine = deps.underTest.machine();
    this.#tickLater(this.#incarnation);
  }

  get machine(): Machine {
    return this.#machine;
  }

  get isRunning(): boolean {
    return this.member.up;
  }

  get isUp(): boolean {
    return this.isRunning && !this.#isPaused;
  }

  // ---- lifecycle -------------------------------------------------------------------------------------------------

  crash(): void {
    if (!this.isRunning) return;
    this.#incarnation += 1;
    this.#isPaused = false;
    this.#backlog = [];
    this.#turnRequested = false;
    this.#pending.clear();
    this.member.crash();
    this.#deps.crashes += 1;
    this.#deps.log.note('member', this.name, 'crashes');
  }

  /** Starts the member with the data on its disk. */
  start(): void {
    if (this.isRunning) return;
    this.#restore(this.#deps.snapshotOf(this.member.disk.snapshot));
    this.member.start();
    this.#deps.log.note('member', this.name, `is up, at ${this.member.appliedIndex}`);
    this.#tickLater(this.#incarnation);
    this.runInProcess(() => {});
  }

  pause(): void {
    this.#isPaused = this.isRunning;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    for (const run of this.#backlog.splice(0)) run();
  }

  hangDisk(untilMs: number): void {
    this.#hangsUntilMs = untilMs;
  }

  #restore(snapshot: Uint8Array | undefined): void {
    this.#machine = this.#deps.underTest.machine();
    if (snapshot !== undefined) this.#machine.restore(snapshot);
  }

  // ---- inputs ----------------------------------------------------------------------------------------------------

  /**
   * Runs a callback in the member's simulated process. The callback waits while the process is paused.
   *
   * `incarnation` identifies one run of the process, from start to crash. If that run has ended, the callback is
   * dropped.
   */
  runInProcess(run: () => void, incarnation: number = this.#incarnation): void {
    if (incarnation !== this.#incarnation || !this.isRunning) return;
    if (this.#isPaused) {
      this.#backlog.push(() => this.runInProcess(run, incarnation));
      return;
    }
    run();
    this.#deps.flush(this);
    if (this.member.raft.hasReady()) this.#requestTurn();
  }

  /** Proposes a command, or returns false if the member is down. `done` is called at most once. */
  propose(command: Uint8Array, done: (result: ProposalResult) => void): boolean {
    if (!this.isRunning) return false;
    this.runInProcess(() => {
      const result = this.member.run((raft) => raft.propose(command));
      if (!result.accepted) {
        done({ kind: 'refused', leader: this.member.raft.leader });
        return;
      }
      // If an earlier proposal is pending at this index, drop it without a response, so that its outcome stays unknown.
      // Reporting it as refused would be wrong: another member may still have its entry, become leader and commit that
      // entry.
      this.#pending.set(result.index, { term: result.term, done });
    });
    return true;
  }

  transfer(to: MemberId): void {
    this.runInProcess(() => this.member.run((raft) => raft.transferLeadership(to)));
  }

  #tickLater(incarnation: number): void {
    this.#deps.schedule.after(this.#tickMs, () => {
      if (incarnation !== this.#incarnation) return;
      this.#tickLater(incarnation);
      if (!this.#isPaused) this.runInProcess(() => this.member.run((raft) => raft.tick()));
    });
  }

  // ---- main loop -------------------------------------------------------------------------------------------------

  #runAfter(delayMs: number, run: () => void): void {
    const incarnation = this.#incarnation;
    this.#deps.schedule.after(delayMs, () => this.runInProcess(run, incarnation));
  }

  #requestTurn(): void {
    if (this.#turnRequested) return;
    this.#turnRequested = true;
    this.#runAfter(this.#delayMs(), () => this.#turn());
  }

  #delayMs(): number {
    return this.#random.between(0, this.#deps.scenario.turnDelayMs);
  }

  #turn(): void {
    this.#turnRequested = false;
    const { schedule, cluster, scenario, isInjectingFaults } = this.#deps;
    const ready = cluster.take(this.member.id);
    // Send the outgoing messages first, because a snapshot message must capture the machine's state before further
    // entries are applied.
    this.#deps.flush(this);

    const received = this.member.writing.at(-1)?.state;
    if (received !== undefined) {
      this.#restore(this.#deps.snapshotOf(received));
      for (const index of this.#pending.keys()) if (index <= received.metadata.index) this.#pending.delete(index);
    }

    const { diskLatencyMinMs, diskLatencyMaxMs } = scenario;
    const latencyMs = this.#random.between(diskLatencyMinMs, isInjectingFaults ? diskLatencyMaxMs : diskLatencyMinMs);
    this.#runAfter(Math.max(latencyMs, this.#hangsUntilMs - schedule.nowMs), () => this.#write());
    if (ready.committedEntries.length > 0) this.#runAfter(this.#delayMs(), () => this.#apply());
  }

  #write(): void {
    const { log, cluster } = this.#deps;
    const { entries } = cluster.write(this.member.id);
    log.record('disk', this.name, entries.length, () => {
      return entries.length === 0 ? 'wrote the hard state' : `wrote ${describeEntries(entries)}`;
    });
    this.#compactIfDue();
  }

  #apply(): void {
    for (const { index, term, type, data } of this.member.apply()) {
      // A new leader's first entry is empty and belongs to no client.
      if (type !== 'normal' || data.length === 0) {
        this.#refuse(index);
        continue;
      }

      const response = this.#machine.apply(data.slice());
      this.#deps.checkResponse(this, index, response);

      const pending = this.#pending.get(index);
      if (pending?.term !== term) {
        this.#refuse(index);
        continue;
      }
      this.#pending.delete(index);
      pending.done({ kind: 'response', response: response.slice() });
    }

    this.#compactIfDue();
  }

  /** Takes a snapshot if enough new entries have been applied (`snapshotEntries`) and no write is in progress. */
  #compactIfDue(): void {
    const { member } = this;
    const { log, scenario } = this.#deps;
    const isDue = member.appliedIndex - member.disk.snapshot.metadata.index >= scenario.snapshotEntries;
    if (!isDue || member.writing.length > 0) return;
    const before = member.disk.snapshot;
    member.compact(member.appliedIndex);
    const { snapshot } = member.disk;
    if (snapshot === before) return;
    this.#deps.saveSnapshot(snapshot, this.#machine.snapshot());
    log.note('trace', this.name, `snapshot at ${snapshot.metadata.index}`);
  }

  /**
   * Refuses the pending proposal at log index `index`, if there is one. Called when a different entry has taken that
   * index.
   */
  #refuse(index: number): void {
    const pending = this.#pending.get(index);
    this.#pending.delete(index);
    pending?.done({ kind: 'refused', leader: this.member.raft.leader });
  }
}
