/**
 * Simulates a small quota, a client that overwrites little live data, and readers that stall, while faults are
 * injected. It checks [K6]:
 *
 *   no space   a member has the NOSPACE alarm, although the live data is far below the quota
 *   memory     a store and its readers hold more than the quota plus a constant
 *
 * Some writes are small requests that store a whole value. A run with bursts sends many of them at once. A burst may
 * rightly raise the alarm, so such a run checks only the memory.
 */

import type { Replica } from '@quorate/replica';
import { type Command, EVERY_KEY_FROM, encodeCommand, type Operation, putOf, rangeOf } from '@quorate/state-machine';
import { require } from '../../../src/checks/violation.js';
import { Nemesis } from '../../../src/swarm/faults/nemesis.js';
import { failureOf, plainScenarioOf, type RunResult } from '../../../src/swarm/run.js';
import type { SimulatedMember } from '../../../src/world/member.js';
import type { Stream } from '../../../src/world/random.js';
import type { Scenario } from '../../../src/world/scenario.js';
import { World } from '../../../src/world/world.js';

export interface MemoryRunResult extends Pick<RunResult, 'seed' | 'failure'> {
  /** Bytes of the values that the cluster has stored. */
  readonly writtenBytes: number;
  /** Number of readers that the members have aborted or ended as compacted. */
  readonly endedReaders: number;
  /** Number of writes in bursts that the quota has refused. */
  readonly refusedWrites: number;
}

const KiB = 1024;
export const QUOTA_BYTES: number = 256 * KiB;
/**
 * The quota, the readers' allowance of another quota, and room for the member's own snapshot and for one turn's writes.
 */
const MEMORY_BYTES_MAX: number = 3 * QUOTA_BYTES;
/** Slabs are at least half full, except for a few of 1 MiB that are not worth a pass of the sweep. */
const SLAB_BYTES_MAX: number = 2 * MEMORY_BYTES_MAX + 4096 * KiB;
const KEYS = 16;
const VALUE_BYTES = 4 * KiB;
/** Number of writes in a burst. Together they would store more than MEMORY_BYTES_MAX. */
const BURST_WRITES = 250;
const TICKS = 1_500;
/** Probabilities per tick. */
const READER_CHANCE = 0.1;
const DELETION_CHANCE = 0.02;
const COMPUTED_CHANCE = 0.3;
const BURST_CHANCE = 0.01;
const RESUME_CHANCE = 0.05;

export function runWithQuota(seed: number, hasBursts = false): MemoryRunResult {
  const drawn = plainScenarioOf(seed);
  const scenario: Scenario & { readonly quotaBytes: number } = {
    ...drawn,
    members: Math.min(drawn.members, 3),
    founding: 'alone',
    plan: 'none',
    faults: { crash: 1, partition: 1, transfer: 1 },
    faultIntervalMs: (TICKS / 4) * drawn.tickMs,
    crashPointChance: 0,
    storeClients: 0,
    quotaBytes: QUOTA_BYTES,
    historyBytesMax: QUOTA_BYTES / 4,
    segmentBytes: 1024 * KiB,
    snapshotLogBytesMin: QUOTA_BYTES / 2,
    snapshotBytesPerSecondMax: 1024 * KiB,
    limits: { committedBytesPerTurnMax: 32 * KiB, logMemoryStepBytes: 16 * KiB, snapshotSliceBytes: 4 * KiB },
  };
  const world = new World({ seed, scenario, linesMax: 0, tamper: {} });
  const run = new MemoryRun(world, hasBursts);
  let failure: RunResult['failure'];
  try {
    run.run();
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  const { writtenBytes, endedReaders, refusedWrites } = run;
  return { seed, failure, writtenBytes, endedReaders, refusedWrites };
}

class MemoryRun {
  writtenBytes = 0;
  endedReaders = 0;
  refusedWrites = 0;
  #writes = 0;
  readonly #world: World;
  readonly #random: Stream;
  readonly #hasBursts: boolean;
  /** Callbacks that let a slow watcher take one more batch. */
  readonly #resumes: (() => void)[] = [];
  /**
   * The member that has yet to answer the last write. One write at a time keeps the writes in flight far below the
   * quota.
   */
  #asked: Replica | undefined;

  constructor(world: World, hasBursts: boolean) {
    this.#hasBursts = hasBursts;
    this.#world = world;
    this.#random = world.random.stream('memory');
  }

  run(): void {
    const world = this.#world;
    const { schedule, scenario } = world;
    const nemesis = new Nemesis(world);
    world.onEnd = (member) => nemesis.restartLater(member);
    world.begin();
    nemesis.start();
    for (let tick = 0; tick < TICKS; tick++) {
      schedule.after(scenario.tickMs * tick, () => this.#tick());
    }
    while (schedule.next(TICKS * scenario.tickMs));
  }

  #tick(): void {
    const { upMembers, leader } = this.#world;
    const random = this.#random;
    for (const member of upMembers) check(member, this.#hasBursts);
    if (leader !== undefined && this.#hasBursts && random.chance(BURST_CHANCE)) this.#burst(leader);
    if (leader !== undefined && leader.replica !== this.#asked) this.#write(leader);
    if (upMembers.length > 0 && random.chance(READER_CHANCE)) this.#read(random.pick(upMembers));
    for (const resume of this.#resumes) if (random.chance(RESUME_CHANCE)) resume();
  }

  #write(leader: SimulatedMember): void {
    const random = this.#random;
    const key = `key${random.integer(KEYS)}`;
    const operation: Command['operation'] = random.chance(DELETION_CHANCE)
      ? { kind: 'delete', key: 'key', rangeEnd: EVERY_KEY_FROM, returnPrevious: false }
      : random.chance(COMPUTED_CHANCE)
        ? this.#computed(key)
        : putOf(key, encoded(JSON.stringify({ text: this.#mark().padEnd(VALUE_BYTES) })));
    const { replica } = leader;
    this.#asked = replica;
    const isTaken = leader.execute(encodeCommand(this.#world.platform, { operation, limits: undefined }), (result) => {
      if (this.#asked === replica) this.#asked = undefined;
      if (result.ok && result.value.kind === 'put') this.writtenBytes += VALUE_BYTES;
    });
    if (!isTaken) this.#asked = undefined;
  }

  #burst(leader: SimulatedMember): void {
    const key = `key${this.#random.integer(KEYS)}`;
    for (let count = 0; count < BURST_WRITES; count++) {
      const data = encodeCommand(this.#world.platform, { operation: this.#computed(key), limits: undefined });
      leader.execute(data, (result) => {
        if (result.ok && result.value.kind === 'error' && result.value.code === 'no-space') this.refusedWrites += 1;
      });
    }
  }

  /** Returns a small transaction that stores the key's whole value again. Its comparison is always true. */
  #computed(key: string): Command['operation'] {
    const put = this.#random.pick<Operation>([
      putOf(key, encoded(''), { ignoreValue: true }),
      putOf(key, encoded(' '), { update: { computation: 'append', ttlMs: 0 } }),
      putOf(key, encoded('{"merged":true}'), { update: { computation: 'merge', ttlMs: 0 } }),
    ]);
    const compare = { key: this.#mark(), rangeEnd: undefined, target: 'version', result: 'equal', operand: 0 } as const;
    return { kind: 'txn', compares: [compare], success: [put], failure: [] };
  }

  /** Every write carries a unique text, because the cluster's rules take two equal writes for a repeated one. */
  #mark(): string {
    return `${++this.#writes}`;
  }

  /** Begins a list or a backup that is never read, or a watch that is read slowly or never. */
  #read(member: SimulatedMember): void {
    const { replica, incarnation: life } = member;
    if (replica === undefined || life === undefined) return;
    const ended = (): void => {
      this.endedReaders += 1;
    };
    const kind = this.#random.pick(['list', 'backup', 'slow watch', 'unread watch']);
    member.runInProcess(life, () => {
      if (kind === 'backup') {
        replica.freeze().allowAbort(ended);
      } else if (kind === 'list') {
        const walk = replica.state.store.walkRange(rangeOf('key', EVERY_KEY_FROM));
        if (!('kind' in walk)) walk.retain();
      } else {
        const options = { startRevision: 0, previous: false, noPut: false, noDelete: false };
        const sink = { events: () => false, compacted: ended };
        const watcher = replica.watches.watch({ key: 'key', rangeEnd: EVERY_KEY_FROM, ...options }, sink);
        if (kind === 'slow watch') this.#resumes.push(() => member.runInProcess(life, () => watcher.resume()));
      }
    });
  }
}

function encoded(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function check({ name, replica }: SimulatedMember, mayBeFull: boolean): void {
  if (replica === undefined) return;
  const { bytes, historyBytes, pinnedBytes, slabBytes } = replica.state.store;
  const figures = (): string =>
    `${name} holds ${bytes} bytes with ${historyBytes} of history, and ${pinnedBytes} for readers, in ${slabBytes} of slabs`;
  require(mayBeFull || replica.state.store.alarms().length === 0, 'no space', figures);
  require(bytes + pinnedBytes <= MEMORY_BYTES_MAX && slabBytes <= SLAB_BYTES_MAX, 'memory', figures);
}
