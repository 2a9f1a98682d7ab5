/**
 * Simulates a small quota, a client that overwrites little live data, and readers that stall, while faults are injected. It checks [K6]:
 *
 *   no space   a member has the NOSPACE alarm, although the live data is far below the quota
 *   memory     a store and its readers hold more than the quota plus a constant
 */
import { type Command, EVERY_KEY_FROM, encodeCommand, putOf, type Replica, rangeOf } from '@quorate/replica/internal';
import { require } from '../checks/violation.js';
import type { Member } from '../world/member.js';
import type { Stream } from '../world/random.js';
import type { Scenario } from '../world/scenario.js';
import { World } from '../world/world.js';
import { Nemesis } from './nemesis.js';
import { failureOf, type RunResult, scenarioOf } from './run.js';

export interface MemoryRunResult extends Pick<RunResult, 'seed' | 'failure'> {
  /** Bytes of the values that the cluster has stored. */
  readonly writtenBytes: number;
  /** Number of readers that the members have aborted or ended as compacted. */
  readonly endedReaders: number;
}

const KiB = 1024;
export const QUOTA_BYTES: number = 256 * KiB;
/** The quota, the readers' allowance of another quota, and room for the member's own snapshot and for one turn's writes. */
const MEMORY_BYTES_MAX: number = 3 * QUOTA_BYTES;
/** Slabs are at least half full, except for a few of 1 MiB that are not worth a pass of the sweep. */
const SLAB_BYTES_MAX: number = 2 * MEMORY_BYTES_MAX + 4096 * KiB;
const KEYS = 16;
const VALUE_BYTES = 4 * KiB;
const TICKS = 1_500;
/** Probabilities per tick. */
const READER_CHANCE = 0.1;
const DELETION_CHANCE = 0.02;
const RESUME_CHANCE = 0.05;

export function runWithQuota(seed: number): MemoryRunResult {
  const drawn = scenarioOf(seed);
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
  const run = new MemoryRun(world);
  let failure: RunResult['failure'];
  try {
    run.run();
  } catch (error) {
    failure = failureOf(error);
  }
  world.end();
  return { seed, failure, writtenBytes: run.writtenBytes, endedReaders: run.endedReaders };
}

class MemoryRun {
  writtenBytes = 0;
  endedReaders = 0;
  #writes = 0;
  readonly #world: World;
  readonly #random: Stream;
  /** Callbacks that let a slow watcher take one more batch. */
  readonly #resumes: (() => void)[] = [];
  /** The member that has yet to answer the last write. One write at a time keeps the writes in flight far below the quota. */
  #asked: Replica | undefined;

  constructor(world: World) {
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
    for (const member of upMembers) check(member);
    if (leader !== undefined && leader.replica !== this.#asked) this.#write(leader);
    if (upMembers.length > 0 && random.chance(READER_CHANCE)) this.#read(random.pick(upMembers));
    for (const resume of this.#resumes) if (random.chance(RESUME_CHANCE)) resume();
  }

  #write(leader: Member): void {
    const random = this.#random;
    // Every value is unique, because the cluster's rules take two equal puts for a repeated one.
    const mark = `${++this.#writes}`;
    const operation: Command['operation'] = random.chance(DELETION_CHANCE)
      ? { kind: 'delete', key: 'key', rangeEnd: EVERY_KEY_FROM, returnPrevious: false }
      : putOf(`key${random.integer(KEYS)}`, new TextEncoder().encode(mark.padEnd(VALUE_BYTES)));
    const { replica } = leader;
    this.#asked = replica;
    const isTaken = leader.execute(encodeCommand(this.#world.platform, { operation, limits: undefined }), (result) => {
      if (this.#asked === replica) this.#asked = undefined;
      if (result.ok && result.value.kind === 'put') this.writtenBytes += VALUE_BYTES;
    });
    if (!isTaken) this.#asked = undefined;
  }

  /** Begins a list or a backup that is never read, or a watch that is read slowly or never. */
  #read(member: Member): void {
    const { replica, life } = member;
    if (replica === undefined || life === undefined) return;
    const ended = (): void => {
      this.endedReaders += 1;
    };
    const kind = this.#random.pick(['list', 'backup', 'slow watch', 'unread watch']);
    member.enter(life, () => {
      if (kind === 'backup') {
        replica.freeze().allowAbort(ended);
      } else if (kind === 'list') {
        const walk = replica.state.store.walkRange(rangeOf('key', EVERY_KEY_FROM));
        if (!('kind' in walk)) walk.keep();
      } else {
        const options = { startRevision: 0, previous: false, noPut: false, noDelete: false };
        const sink = { events: () => false, compacted: ended };
        const watcher = replica.watches.watch({ key: 'key', rangeEnd: EVERY_KEY_FROM, ...options }, sink);
        if (kind === 'slow watch') this.#resumes.push(() => member.enter(life, () => watcher.resume()));
      }
    });
  }
}

function check({ name, replica }: Member): void {
  if (replica === undefined) return;
  const { bytes, historyBytes, pinnedBytes, slabBytes } = replica.state.store;
  const figures = (): string =>
    `${name} holds ${bytes} bytes with ${historyBytes} of history, and ${pinnedBytes} for readers, in ${slabBytes} of slabs`;
  require(replica.state.store.alarms().length === 0, 'no space', figures);
  require(bytes + pinnedBytes <= MEMORY_BYTES_MAX && slabBytes <= SLAB_BYTES_MAX, 'memory', figures);
}
