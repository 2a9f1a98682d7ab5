/**
 * Checks that a cluster with the default timeouts keeps working while its disks or links are slow, and that this
 * patience does not delay the replacement of a dead leader. The other runs demand progress only after their faults have
 * ended.
 *
 * - With syncs of 0.3 to 3 s at all members or at some, no call may fail once a leader has settled, that leader must
 *   stay, and a killed one must be replaced.
 * - Over a link of 0.16 to 8 Mbit/s, a member that catches up may be sent 1.3 times what it lacks.
 * - A new leader is due within 3 s when the leader's disk alone hangs, and after a minute of lost messages or stalled
 *   disks.
 *
 * A link's channels share its bandwidth fairly. A router's queue that delays heartbeats is not simulated.
 */
import type { Result } from '@quorate/replica';
import { encodeCommand, putOf } from '@quorate/state-machine';
import { require } from '../../../src/checks/violation.js';
import { hintLeaderExit } from '../../../src/swarm/faults/failure-hints.js';
import { failureOf, type RunResult } from '../../../src/swarm/run.js';
import type { SimulatedMember } from '../../../src/world/member.js';
import { SeededRandom, type Stream } from '../../../src/world/random.js';
import { drawNetwork, drawUnscriptedScenario, type Scenario } from '../../../src/world/scenario.js';
import { World } from '../../../src/world/world.js';

export const SLOW_KINDS = ['equal disks', 'mixed disks', 'log', 'snapshot', 'hung leader', 'long trouble'] as const;
export type SlowKind = (typeof SLOW_KINDS)[number];

export interface SlowRunOptions {
  readonly seed: number;
  readonly kind: SlowKind;
  readonly linesMax?: number;
  /** Replacements for the values that the seed draws. */
  readonly syncMs?: number;
  readonly bytesPerSecond?: number;
}

export interface SlowRunResult extends Pick<RunResult, 'failure' | 'lines'> {
  /**
   * Bytes sent per missing byte in the kinds `log` and `snapshot`. Otherwise the seconds until a new leader has
   * committed an entry.
   */
  readonly figure: number;
}

const TIMING = { tickMs: 20, heartbeatTicks: 5, electionTicks: 25, requestTimeoutTicks: 1_000 } as const;
const ELECTION_MS = TIMING.electionTicks * TIMING.tickMs;
const MINUTE_MS = 60_000;
const MiB = 2 ** 20;
/**
 * Time limit of an election on slow disks, in syncs. Each term costs two, and several terms pass until the timeout is
 * long enough.
 */
const ELECTION_SYNCS = 60;
/** Time limit of an election on fast disks. It leaves room for a split vote. */
const FAST_ELECTION_MS = 6 * ELECTION_MS;
const STALLS = 6;
const SENT_PER_MISSING_MAX = 1.3;
const LARGE_VALUE_BYTES = 100_000;

export function runSlow(options: SlowRunOptions): SlowRunResult {
  const { seed, linesMax = 0 } = options;
  const world = new World({ seed, scenario: scenarioOf(options), linesMax, tamper: {} });
  let failure: RunResult['failure'];
  let figure = 0;
  try {
    figure = new SlowRun(world, options).run(options.kind);
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  return { failure, lines: world.log.lines(), figure };
}

function scenarioOf({ seed, kind }: SlowRunOptions): Scenario & { readonly checkIntervalMs: number } {
  const random = new SeededRandom(seed).stream('scenario');
  return {
    ...drawUnscriptedScenario(random),
    ...TIMING,
    ...drawNetwork(random, true, TIMING.heartbeatTicks * TIMING.tickMs),
    members: random.pick(kind.endsWith('disks') ? [1, 2, 3, 3, 3, 4, 5] : [3, 3, 5]),
    faults: {},
    signChance: random.pick([0, 1]),
    clockSkew: 0,
    diskLatencyMaxMs: 1,
    checkIntervalMs: 60 * MINUTE_MS,
    segmentBytes: kind === 'log' || kind === 'snapshot' ? 8 * MiB : MiB / 4,
    snapshotLogBytesMin: 32 * MiB,
    snapshotBytesPerSecondMax: 64 * MiB,
    limits: kind === 'snapshot' ? { logMemoryStepBytes: 4_096 } : {},
  };
}

class SlowRun {
  readonly #world: World;
  readonly #random: Stream;
  readonly #syncMs: number;
  readonly #bytesPerSecond: number;
  #keys = 0;

  constructor(world: World, options: SlowRunOptions) {
    this.#world = world;
    this.#random = world.random.stream('slowness');
    // Beside fast disks, a leader whose syncs take about an election timeout may resign at any write.
    const brief = options.kind === 'mixed disks' ? [] : [300, 600];
    this.#syncMs = options.syncMs ?? this.#random.pick([...brief, 1_100, 1_100, 3_000]);
    this.#bytesPerSecond = options.bytesPerSecond ?? this.#random.pick([20_000, 100_000, 250_000, 1_000_000]);
    world.onGone = (member, id) => hintLeaderExit(world, member, id);
  }

  run(kind: SlowKind): number {
    const { members } = this.#world;
    this.#world.begin();
    this.#await('the bootstrap', MINUTE_MS, () =>
      members.every(({ replica }) => replica?.state.config.voters.length === members.length),
    );
    this.#pass(4 * ELECTION_MS);
    if (kind === 'hung leader') return this.#hangLeader();
    if (kind === 'long trouble') return this.#endLongTrouble();
    if (kind === 'log' || kind === 'snapshot') return this.#catchUp(kind === 'snapshot');
    return this.#slowDisks(kind === 'mixed disks');
  }

  #slowDisks(areMixed: boolean): number {
    const { members, syncMs } = this.#world;
    for (const member of members) syncMs.set(member, this.#syncMs * (areMixed ? this.#random.pick([0.001, 1]) : 1));
    if (areMixed) this.#settle();
    this.#keepingLeader(() => {
      this.#serve();
      const request = { peerUrls: ['http://learner:1'], isLearner: true };
      this.#call('a membership change', (done) => this.#leader.administer({ kind: 'admit', request }, done));
      this.#serve();
    });
    const [leader, term] = [this.#leader, this.#term];
    leader.crash('kill', 'is the leader');
    if (members.length < 3 || (!areMixed && this.#random.chance(0.3))) leader.start();
    const seconds = this.#awaitLeader(term, ELECTION_SYNCS * this.#syncMs);
    this.#settle();
    this.#keepingLeader(() => this.#serve());
    return seconds;
  }

  /** Gives a leader with a slow disk a write and the time to make way for a faster member. */
  #settle(): void {
    this.#await('a leader that stays', 2 * ELECTION_SYNCS * this.#syncMs, () => {
      const [{ leader }, term] = [this.#world, this.#term];
      leader?.execute(this.#put(8), () => {});
      this.#pass(3 * this.#syncMs + 2 * ELECTION_MS);
      return leader !== undefined && leader === this.#world.leader && term === this.#term;
    });
  }

  #catchUp(bySnapshot: boolean): number {
    const { members, links, syncMs } = this.#world;
    const leader = this.#leader;
    const far = this.#random.pick(members.filter((member) => member !== leader));
    const { memberId } = far;
    far.crash('kill', 'is to fall behind');
    this.#pass(3 * ELECTION_MS);
    const values = this.#random.pick([20, 20, 50]);
    for (let left = values; left > 0; left -= 1) this.#write(leader, LARGE_VALUE_BYTES);
    this.#pass(ELECTION_MS);
    links.limit(leader.memberId, memberId, this.#bytesPerSecond);
    if (this.#random.chance(0.5)) syncMs.set(far, this.#syncMs);
    far.start();
    const missing = values * LARGE_VALUE_BYTES;
    const bytesMax = SENT_PER_MISSING_MAX * missing;
    const index = leader.replica?.raft.commit ?? 0;
    this.#keepingLeader(() =>
      this.#await('the catch-up', (1_000 * bytesMax) / this.#bytesPerSecond + 30 * this.#syncMs, () => {
        this.#write(leader, 8);
        this.#pass(ELECTION_MS);
        require(links.bytes <= bytesMax, 'sent once', () => `${links.bytes} bytes were sent for ${missing}`);
        return (leader.replica?.raft.core.matchOf(memberId) ?? 0) > index;
      }),
    );
    const { sent, sendFailures } = leader.replica?.snapshots.exchangedWith(memberId) ?? {};
    const isAsPlanned = sent === (bySnapshot ? 1 : 0) && sendFailures === 0;
    require(isAsPlanned, 'sent once', () => `${sent} snapshots were sent, and ${sendFailures} failed`);
    return links.bytes / missing;
  }

  #hangLeader(): number {
    this.#leader.disk.hang();
    this.#leader.execute(this.#put(8), () => {});
    return this.#awaitLeader(this.#term, FAST_ELECTION_MS);
  }

  /**
   * The leader dies, and for a minute the others' campaigns fail, over lost messages or over disks that stall again and
   * again.
   */
  #endLongTrouble(): number {
    const [world, term] = [this.#world, this.#term];
    const drop = this.#random.pick([0, 0.6, 0.8, 1]);
    world.network.setFaults('control', { drop, duplicate: 0 });
    this.#leader.crash('kill', 'is the leader');
    const stalling = drop === 0 ? world.upMembers : [];
    for (let left = STALLS; left > 0; left -= 1) {
      for (const { disk } of stalling) disk.hang();
      this.#pass(MINUTE_MS / STALLS);
      for (const { disk } of stalling) disk.resume();
      this.#pass(TIMING.tickMs / 4);
    }
    world.setNetworkFaults(false);
    return this.#awaitLeader(term, FAST_ELECTION_MS);
  }

  get #leader(): SimulatedMember {
    const { leader } = this.#world;
    require(leader !== undefined, 'slow progress', () => 'the leader has stepped down');
    return leader;
  }

  get #term(): number {
    return Math.max(...this.#world.members.map(({ replica }) => replica?.raft.term ?? 0));
  }

  /** Returns the seconds until a leader of a later term has committed an entry. */
  #awaitLeader(afterTerm: number, limitMs: number): number {
    const sinceMs = this.#world.schedule.nowMs;
    this.#await('the election', limitMs, () => {
      const core = this.#world.leader?.replica?.raft.core;
      return core !== undefined && core.term > afterTerm && core.hasCommittedInTerm;
    });
    return (this.#world.schedule.nowMs - sinceMs) / 1_000;
  }

  #keepingLeader(work: () => void): void {
    const [leader, term] = [this.#leader, this.#term];
    work();
    require(leader === this.#leader && term === this.#term, 'slow progress', () => `term ${term} has ended`);
  }

  /** Writes and reads at random members. A second writer makes writes wait for a sync that has already begun. */
  #serve(): void {
    for (let left = 4; left > 0; left -= 1) {
      if (this.#random.chance(0.5)) this.#leader.execute(this.#put(8), () => {});
      this.#pass(this.#random.between(0, this.#syncMs));
      this.#write(this.#random.pick(this.#world.upMembers), 8);
      this.#call('a read', (done) => this.#random.pick(this.#world.upMembers).read(done));
    }
  }

  #put(bytes: number): Uint8Array {
    const operation = putOf(`key ${this.#keys++}`, new Uint8Array(bytes));
    return encodeCommand(this.#world.platform, { operation, limits: undefined });
  }

  #write(member: SimulatedMember, bytes: number): void {
    this.#call(`a write at ${member.name}`, (done) => member.execute(this.#put(bytes), done));
  }

  #call(what: string, begin: (done: (result: Result<unknown>) => void) => void): void {
    const results: Result<unknown>[] = [];
    begin((result) => results.push(result));
    this.#await(what, MINUTE_MS, () => results.length > 0);
    require(results[0]?.ok === true, 'slow progress', () => `${what} has failed: ${JSON.stringify(results[0])}`);
  }

  #await(what: string, limitMs: number, isDone: () => boolean): void {
    const { schedule } = this.#world;
    const endMs = schedule.nowMs + limitMs;
    while (!isDone()) {
      require(schedule.nowMs < endMs, 'slow progress', () => `waited ${limitMs} ms for ${what}`);
      this.#pass(TIMING.tickMs);
    }
  }

  #pass(milliseconds: number): void {
    const { schedule } = this.#world;
    const endMs = schedule.nowMs + milliseconds;
    while (schedule.next(endMs));
  }
}
