/**
 * A simulated client that watches a range. The watch starts at a current, past or future revision, and sometimes
 * applies backpressure. The client moves to another member when its member crashes, and also at random. The watch then
 * resumes after the last revision received.
 */
import type { StoreEvent, Watcher, WatchOptions } from '@quorate/state-machine';
import type { Oracle } from '../../checks/oracle.js';
import { WatchChecker } from '../../checks/watches.js';
import type { Incarnation } from '../../world/incarnation.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';
import { RequestGenerator } from './request-generator.js';

/** Maximum distance between a watch's start revision and the current revision. */
const START_DISTANCE_MAX = 20;
/** Probability, at each periodic check, that a watcher replaces its watch with a new random one. */
const NEW_WATCH_CHANCE = 0.02;
/** One of the keys written by the single-key clients (client.ts). */
const REGISTER_KEY = 'k0';

interface OpenWatch {
  readonly member: SimulatedMember;
  readonly incarnation: Incarnation;
  readonly checker: WatchChecker;
  watcher: Watcher | undefined;
}

export class WatchingClient {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #name: string;
  readonly #random: Stream;
  readonly #generator: RequestGenerator;
  #checker: WatchChecker | undefined;
  #openWatch: OpenWatch | undefined;
  /** Minimum start revision for the next watch, set after a compaction error. */
  #startRevisionMin = 0;

  constructor(world: World, oracle: Oracle, number: number) {
    this.#world = world;
    this.#oracle = oracle;
    this.#name = `w${number}`;
    this.#random = world.random.stream(`watch session ${number}`);
    const keys = world.scenario.storeKeys;
    this.#generator = new RequestGenerator(this.#random, { keys, revision: 0, leases: [], uniqueValue: () => '' });
  }

  start(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, 4 * scenario.storeThinkMs), () => {
      this.#poll();
      this.start();
    });
  }

  /**
   * Returns a message that says how far the watcher is behind, or undefined if it has caught up. Call this only after
   * fault injection has ended.
   */
  pendingReason(): string | undefined {
    const { model } = this.#oracle;
    const open = this.#openWatch;
    if (open?.watcher === undefined || open.incarnation.hasEnded) return `${this.#name} has no open watch`;
    this.#checkProgress(open);
    const next = open.checker.next;
    if (next > model.revision) return undefined;
    return `${this.#name} is still waiting for revisions ${next} to ${model.revision} from ${open.member.name}`;
  }

  #poll(): void {
    const { isInjectingFaults, scenario } = this.#world;
    this.#checker?.check();
    if (this.#openWatch?.incarnation.hasEnded === true) this.#openWatch = undefined;
    if (this.#openWatch !== undefined) this.#checkProgress(this.#openWatch);
    if (isInjectingFaults && this.#random.chance(scenario.watchMoves)) this.#close();
    if (isInjectingFaults && this.#random.chance(NEW_WATCH_CHANCE)) {
      this.#close();
      this.#checker = undefined;
    }
    if (this.#openWatch === undefined) this.#watch();
  }

  /**
   * Simulates a progress notification, and checks that the watcher has received all events up to the revision in that
   * notification.
   */
  #checkProgress({ member, checker, watcher }: OpenWatch): void {
    if (watcher === undefined || member.isPaused) return;
    checker.checkProgress(member.name, watcher.revision);
  }

  #close(): void {
    const open = this.#openWatch;
    this.#openWatch = undefined;
    open?.member.runInProcess(open.incarnation, () => open.watcher?.close());
  }

  #watch(): void {
    const up = this.#world.upMembers;
    if (up.length === 0) return;
    const member = this.#random.pick(up);
    const { incarnation, replica } = member;
    if (incarnation === undefined || replica === undefined) return;

    const checker = (this.#checker ??= this.#begin(replica.state.store.revision));
    const open: OpenWatch = { member, incarnation, checker, watcher: undefined };
    this.#openWatch = open;

    const isPresent = checker.next === replica.state.store.revision + 1;
    const startRevision = isPresent && this.#random.chance(0.5) ? 0 : checker.next;
    const options = { ...checker.options, startRevision };
    member.runInProcess(incarnation, () => {
      if (replica.watches.isFull) return;
      open.watcher = replica.watches.watch(options, {
        events: (events, revision) => this.#onEvents(open, events, revision),
        compacted: (compactRevision) => this.#onCompacted(open, compactRevision),
      });
    });
  }

  /** Creates a random watch that starts near `revision`, the chosen member's current revision. */
  #begin(revision: number): WatchChecker {
    const random = this.#random;
    const away = 1 + random.integer(START_DISTANCE_MAX);
    const from = random.pick([revision + 1, revision + 1, revision + 1 - away, revision + 1 + away]);
    const startRevision = Math.max(1, this.#startRevisionMin, from);
    this.#startRevisionMin = 0;

    const range = random.chance(0.2) ? { key: REGISTER_KEY, rangeEnd: undefined } : this.#generator.range(true);
    const options: WatchOptions = {
      ...range,
      startRevision,
      previous: random.chance(0.5),
      noPut: random.chance(0.1),
      noDelete: random.chance(0.1),
    };
    return new WatchChecker(this.#name, this.#oracle, options);
  }

  /**
   * Records the events that the watch delivers. Returns false to apply backpressure. This callback runs while the
   * member's code is executing.
   */
  #onEvents(open: OpenWatch, events: readonly StoreEvent[], revision: number): boolean {
    const { member, incarnation, checker } = open;
    const { scenario, schedule, isInjectingFaults, log } = this.#world;
    if (incarnation.hasEnded || open !== this.#openWatch) return true;

    const compactRevision = incarnation.replica?.state.store.compactRevision ?? 0;
    checker.recordEvents(member.name, events, revision, compactRevision);
    log.record(
      'client',
      this.#name,
      revision,
      () => `hears ${events.length} events from ${member.name}, up to ${revision}`,
    );

    if (!isInjectingFaults || !this.#random.chance(scenario.slowWatching)) return true;
    schedule.after(this.#random.between(0, 8 * scenario.storeThinkMs), () =>
      member.runInProcess(incarnation, () => open.watcher?.resume()),
    );
    return false;
  }

  /**
   * Handles a watch that has failed with a compaction error. The next watch will start no earlier than the compacted
   * revision. This callback runs while the member's code is executing.
   */
  #onCompacted(open: OpenWatch, compactRevision: number): void {
    if (open.incarnation.hasEnded || open !== this.#openWatch) return;
    const { schedule, log } = this.#world;
    this.#openWatch = undefined;
    this.#checker = undefined;
    this.#startRevisionMin = compactRevision;

    log.record(
      'client',
      this.#name,
      compactRevision,
      () => `is told by ${open.member.name}: compacted at ${compactRevision}`,
    );

    schedule.after(0, () => {
      open.checker.check();
      open.checker.checkCompacted(open.member.name, compactRevision);
    });
  }
}
