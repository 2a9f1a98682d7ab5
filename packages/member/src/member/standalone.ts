/** The store alone, without Raft, log or network, for debugging. All data is lost when it closes. */

import { StoreError } from '@quorate/api';
import { noTrace } from '@quorate/io';
import { nextIteration, nodePlatform, systemClock } from '@quorate/io/node';
import { EMPTY_CONFIG } from '@quorate/raft';
import {
  COMMAND_BYTES_MAX,
  commandTooLarge,
  countCommand,
  EXPIRED_AT_ONCE_MAX,
  type LongListener,
  MemberList,
  type ReplicaCounters,
  type ReplicatedState,
  type Result,
  singleMemberCheck,
  stopping,
  success,
  WATCH_SLICE,
  zeroCounters,
} from '@quorate/replica';
import {
  type ApplyResult,
  type Command,
  decodeCommand,
  type Response,
  StateMachine,
  WatchHub,
} from '@quorate/state-machine';
import { withPeriodKeys } from '@quorate/state-machine/write/limit-periods';
import { checks } from '@quorate/store/arguments';
import { VERSIONS } from '@quorate/transport/wire';
import { ValidatingMember } from './arguments/member.js';
import { backupOf, deferredErrorHandler } from './executor.js';
import {
  type BareMember,
  type Cluster,
  type Consistency,
  type MemberExecutor,
  type MemberStatus,
} from './interface/api.js';
import type { MemberMetrics } from './interface/metrics.js';
import { Journal } from './reports/journal.js';
import { Reports } from './reports/reports.js';
import type { TestQuota } from './test-quota.js';
import type { ServedExecutor } from './user-executor.js';

export interface StandaloneOptions {
  readonly name?: string | undefined;
  readonly clientAddress?: string | undefined;
  /** Receives errors thrown by callbacks. @internal */
  readonly onFault?: ((error: unknown) => void) | undefined;
}

const standaloneOptions = checks.optionalRecord<StandaloneOptions>({
  name: checks.optional(checks.text),
  clientAddress: checks.optional(checks.text),
  onFault: checks.optional(checks.callback()),
});

/** Opens a store in memory: a member without Raft, log and network. */
export function openStandalone(options?: StandaloneOptions): BareMember {
  const { name = 'default', clientAddress = '', onFault } = standaloneOptions(options);
  const member = new Standalone(name, clientAddress, deferredErrorHandler(onFault));
  return new ValidatingMember(member);
}

const MEMBER_ID = 1;
const IDS = { clusterId: MEMBER_ID, memberId: MEMBER_ID } as const;
/** Milliseconds between checks for expired leases [E28]. */
const EXPIRY_INTERVAL_MS = 500;

/** An in-memory member. `testNowMs` is a test's clock for lease expiry. */
export class Standalone implements BareMember {
  readonly cluster: Cluster;
  readonly stopped: Promise<Error | undefined>;
  readonly executor: MemberExecutor;
  /**
   * The store begins at the first cluster version, where a renewed lease ends exactly after its TTL, as users' tests
   * expect.
   */
  readonly #store: StateMachine;
  /** The state that a read-only member shows. */
  readonly #copy: ReplicatedState | undefined;
  readonly #watches: WatchHub;
  readonly #counters: ReplicaCounters = zeroCounters();
  readonly #nowMs: () => number;
  readonly #dateMs: () => number;
  readonly #startMs: number;
  readonly #commandBytesMax: number;
  readonly #expiry: NodeJS.Timeout | undefined;
  readonly #stopListeners = new Set<() => void>();
  #quota: TestQuota | undefined;
  #hasStopped = false;
  #pollRequested = false;
  #applied = 0;
  #settleStopped: (reason: Error | undefined) => void = () => {};

  constructor(
    name: string,
    clientAddress: string,
    faulted: (error: unknown) => void,
    testNowMs?: () => number,
    dateMs: () => number = () => Date.now(),
    copy?: ReplicatedState,
  ) {
    this.#copy = copy;
    this.#store = copy?.store ?? new StateMachine(nodePlatform, { collectEvents: false, sharesKeyLeases: true });
    this.#nowMs = testNowMs ?? (() => systemClock.nowMs());
    this.#dateMs = dateMs;
    this.#startMs = this.#nowMs();
    // A test must fail where a real member would. Otherwise nothing limits a write, because there is no log.
    this.#commandBytesMax = testNowMs === undefined ? Infinity : COMMAND_BYTES_MAX;

    this.stopped = new Promise((resolve) => {
      this.#settleStopped = resolve;
    });
    this.cluster = new StandaloneCluster(() => this.#status(name, clientAddress));

    // A test expects all events to have arrived once its clock has advanced, so even a large revision is delivered at
    // once.
    const limits = testNowMs === undefined ? {} : { eventsAtOnceMax: Number.MAX_SAFE_INTEGER };
    this.#watches = new WatchHub(() => this.#store, { requestTurn: () => this.#requestPoll(), faulted }, limits);
    this.executor = this.#makeExecutor();
    // A test's clock calls expire() itself.
    if (testNowMs === undefined) this.#expiry = setInterval(() => this.#expireAll(), EXPIRY_INTERVAL_MS).unref();
  }

  /** Serves a state that was read from files. Its time stands still, so no lease expires. */
  static readOnly(copy: ReplicatedState, faulted: (error: unknown) => void): Standalone {
    return new Standalone('copy', '', faulted, () => 0, undefined, copy);
  }

  /** Sets a quota, and the newest cluster version, which counts and frees leases as a real store does. */
  limitTo(quota: TestQuota): void {
    this.#quota = quota;
    this.#store.raiseClusterVersion(VERSIONS.highest);
  }

  store(): StateMachine {
    return this.#store;
  }

  /** Whether watchers get more of the history in the next event loop iteration. */
  get hasWatchWork(): boolean {
    return this.#pollRequested;
  }

  ready(): Promise<void> {
    return Promise.resolve();
  }

  metrics(): MemberMetrics {
    const { watchers, slowWatchers, pendingWatchers, eventsDelivered } = this.#watches.stats;
    return {
      proposalsCommitted: this.#applied,
      proposalsApplied: this.#applied,
      proposalsPending: 0,
      proposalsFailed: 0,
      readIndexesFailed: 0,
      heartbeatSendFailures: 0,
      ...this.#counters,
      ranges: 0,
      watchers,
      slowWatchers,
      watchersPending: pendingWatchers,
      watchEventsDelivered: eventsDelivered,
      walBytesWritten: 0,
      walWritesAwaited: 0,
      snapshotsTaken: 0,
      walSyncSeconds: { bounds: [], cumulative: [0], sum: 0 },
      turnSeconds: { bounds: [], cumulative: [0], sum: 0 },
      slowTurns: 0,
      peerBytesSent: {},
      peerBytesReceived: {},
    };
  }

  close(): Promise<void> {
    clearInterval(this.#expiry);
    this.#hasStopped = true;
    const listeners = [...this.#stopListeners];
    this.#stopListeners.clear();
    for (const listener of listeners) listener();
    this.#settleStopped(undefined);
    return Promise.resolve();
  }

  #apply(command: Command): Response {
    return this.#applyAndPublish(command, false).response;
  }

  #execute(command: Command, done: (result: Result<Response>) => void, long?: LongListener): void {
    if (this.#hasStopped || this.#copy !== undefined) {
      done(stopping);
      return;
    }

    // Clean up before a command and not after it, so that the watches have had time for the latest events.
    this.#cleanUp();
    if (this.#quota?.admits(this.#store, command) === false) {
      done(success({ kind: 'error', code: 'no-space' }));
      return;
    }

    const { response, walks } = this.#applyAndPublish(command, long !== undefined);
    if (walks === undefined) done(success(response));
    else long?.({ response, walks }, Number.POSITIVE_INFINITY);
  }

  #cleanUp(): void {
    for (;;) {
      const operation = this.#quota?.cleanUpOf(this.#store);
      if (operation === undefined) return;
      this.#apply({ operation, limits: undefined });
    }
  }

  #applyAndPublish(given: Command, mayPostpone: boolean): ApplyResult {
    const { operation } = given;
    this.#applied += 1;
    // Permissions depend on the cluster version, which no leader raises here.
    if (operation.kind === 'auth') this.#store.raiseClusterVersion(VERSIONS.highest);

    const timeMs = this.#timeMs();
    const timed = 'timeMs' in operation ? { ...operation, timeMs } : operation;
    const command = withPeriodKeys({ store: this.#store }, { ...given, operation: timed, timeMs });
    this.#store.dates.record(Math.floor(this.#dateMs() / 1000), this.#store);
    this.#store.deduplicator.expire();

    const applied = this.#store.apply(command, Number.POSITIVE_INFINITY, mayPostpone);
    const { response, events, isPartial, deferred, walks } = applied;
    // Pin the data of the unread ranges, because watchers and the removal of compacted versions change the store before
    // the caller reads them.
    for (const walk of walks?.values() ?? []) walk.retain(true);

    countCommand(this.#counters, { kind: operation.kind, response, events });
    if (operation.kind === 'raise-revision') this.#watches.onStoreReplaced();
    if (events.length > 0 || isPartial === true) {
      this.#watches.publish(events, this.#store.revision, isPartial, deferred);
    }
    this.#store.sweep(Math.max(1, this.#store.sweepDebt.keysToSweep));
    return applied;
  }

  #timeMs(): number {
    return this.#copy?.store.timeMs ?? Math.floor(this.#nowMs() - this.#startMs);
  }

  /** Expires one batch of overdue leases. Returns true if any were expired. */
  expire(): boolean {
    const timeMs = this.#timeMs();
    const leases = this.#store.leasesDue(timeMs, EXPIRED_AT_ONCE_MAX);
    if (leases.length === 0) return false;
    const { kind } = this.#apply({ operation: { kind: 'lease-expire', leases, timeMs }, limits: undefined });
    return kind === 'lease-end';
  }

  /** Expires all overdue leases, yielding to the event loop between batches. */
  #expireAll(): void {
    if (!this.#hasStopped && this.expire()) void nextIteration().then(() => this.#expireAll());
  }

  #requestPoll(): void {
    if (this.#pollRequested) return;
    this.#pollRequested = true;
    void nextIteration().then(() => {
      this.#pollRequested = false;
      if (!this.#hasStopped && this.#watches.poll(WATCH_SLICE)) this.#requestPoll();
    });
  }

  #makeExecutor(): ServedExecutor & { instances(): string[] } {
    const store = this.#store;
    const watches = this.#watches;
    const respond = <T>(done: (result: Result<T>) => void, value: () => T): void =>
      done(this.#hasStopped ? stopping : success(value()));

    const reports = new Reports({
      clock: systemClock,
      journal: new Journal(systemClock, noTrace),
      watches,
      status: () => this.cluster.status(),
      metrics: () => this.metrics(),
      roundTripMs: () => ({}),
    });

    // Every start has the same cluster id and no data. A watch that reconnects notices a restart by this id.
    const instance = crypto.randomUUID();

    return {
      reports,
      instances: () => [instance],
      header: {
        ...IDS,
        get revision(): number {
          return store.revision;
        },
        raftTerm: 0,
      },
      execute: (command, done, long) => this.#execute(command, done, long),
      put: (command, waiter) => {
        if (command.length > this.#commandBytesMax) waiter.done(commandTooLarge(command.length, this.#commandBytesMax));
        else this.#execute(decodeCommand(nodePlatform, command), (result) => waiter.done(result), waiter.long);
      },
      read: (_: Consistency, done: (result: Result<undefined>) => void) => {
        reports.reads += 1;
        respond(done, () => undefined);
      },
      store: () => store,
      rights: () => store,
      hash: (revision, done) => respond(done, () => store.hash(revision)),
      watch: (options, sink) => watches.watch(options, sink),
      get canWatch(): boolean {
        return !watches.isFull;
      },
      timeMs: () => this.#timeMs(),
      quota: () => ({ bytesMax: this.#quota?.bytesMax ?? -1, bytesUsed: store.bytes }),
      hasLeader: () => !this.#hasStopped,
      isCurrentLeader: () => !this.#hasStopped,
      countRenewal: () => {
        this.#counters.leasesRenewed += 1;
      },
      isLearner: () => false,
      onLeaderChange: () => () => {},
      onStop: (listener) => {
        if (this.#hasStopped) listener();
        else this.#stopListeners.add(listener);
        return () => this.#stopListeners.delete(listener);
      },
      snapshot: (encode) => backupOf(IDS, this.#savedState(store), encode),
    };
  }

  #savedState(store: StateMachine): Parameters<typeof backupOf>[1] {
    const position = { index: this.#applied, term: 0, config: { ...EMPTY_CONFIG, voters: [MEMBER_ID] } };
    return { position, memberList: new MemberList(), store };
  }

  #status(name: string, clientAddress: string): MemberStatus {
    const member = {
      id: MEMBER_ID,
      name,
      peerAddress: '',
      clientAddress,
      voter: true,
      promoteWhenCaughtUp: false,
      peerUrls: [],
      clientUrls: clientAddress === '' ? [] : [`http://${clientAddress}`],
    };

    return {
      clusterId: MEMBER_ID,
      id: MEMBER_ID,
      name,
      role: 'leader',
      term: 0,
      leaderId: MEMBER_ID,
      commitIndex: this.#applied,
      appliedIndex: this.#applied,
      lastIndex: this.#applied,
      firstIndex: 1,
      persistedIndex: 0,
      revision: this.#store.revision,
      compactRevision: this.#store.compactRevision,
      keys: this.#store.keyCount,
      storeBytes: this.#store.bytes,
      historyBytes: this.#store.historyBytes,
      quotaBytes: this.#quota?.bytesMax ?? -1,
      alarms: this.#store.alarms(),
      leases: this.#store.leaseCount,
      logBytes: 0,
      snapshotIndex: 0,
      members: [member],
      matchIndex: {},
      ...(this.#copy && { forces: this.#copy.memberList.forces }),
    };
  }
}

/** The cluster API of a standalone store. Refuses all membership changes. */
class StandaloneCluster implements Cluster {
  readonly status: () => MemberStatus;

  constructor(status: () => MemberStatus) {
    this.status = status;
  }

  members(): ReturnType<Cluster['members']> {
    return Promise.resolve(this.status().members);
  }

  check(): ReturnType<Cluster['check']> {
    const { id, name, appliedIndex, revision } = this.status();
    return Promise.resolve(singleMemberCheck({ id, name }, appliedIndex, revision, Date.now()));
  }

  join(): Promise<never> {
    return refuse();
  }

  add(): Promise<never> {
    return refuse();
  }

  update(): Promise<never> {
    return refuse();
  }

  promote(): Promise<never> {
    return refuse();
  }

  remove(): Promise<never> {
    return refuse();
  }

  transferLeadership(): Promise<never> {
    return refuse();
  }
}

function refuse(): Promise<never> {
  const message = 'this member runs without Raft and is not part of a cluster';
  return Promise.reject(new StoreError('configuration-refused', 'rejected', message));
}
