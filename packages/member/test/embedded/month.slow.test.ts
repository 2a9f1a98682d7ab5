/** Runs a small shop on a real member for 30 days of virtual time, and tests that the store stops growing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { type Clock, STORE_CLOSED, Store } from '@quorate/api';
import { type Settings, VirtualCluster, type VirtualMember } from '@quorate/replica/virtual-cluster';
import { openShop, type Shop, type ShopOptions } from '@quorate/testkit/common/shop';
import { MemberBackend } from '../../src/embedded/backend.js';
import { ReplicaExecutor } from '../../src/member/executor.js';
import { privilegedExecutor } from '../../src/member/privileged-executor.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const DAYS = 30;
/** Hours between a daily start and its end. The renewals of leases make a whole day too costly for every run. */
const OPEN_HOURS = process.env['NIGHTLY'] === 'true' ? 23 : 6;
/** The defaults of open(), except for a shorter log, which each start replays. */
const SETTINGS: Settings = { historyMode: 'periodic', historyRetentionMs: HOUR_MS, snapshotLogBytesMin: 32 * 1024 };

class ClosableStore extends Store {
  override close(): Promise<void> {
    return this.leave(STORE_CLOSED);
  }
}

/** A program with an embedded member, which is started again and again on one disk. */
class Program {
  readonly #cluster: VirtualCluster;
  readonly #member: VirtualMember;
  readonly #options: Pick<ShopOptions, 'leaseMs' | 'onceEvery'>;
  readonly #peaks = Array.from({ length: DAYS }, () => ({ bytes: 0, keys: 0, leases: 0 }));
  readonly #errors: unknown[] = [];
  #customers = 0;

  constructor(settings: Settings, options: Pick<ShopOptions, 'leaseMs' | 'onceEvery'>) {
    this.#cluster = new VirtualCluster(1);
    this.#member = this.#cluster.theLeader;
    this.#member.settings = { ...SETTINGS, ...settings };
    this.#options = options;
    this.#member.kill();
  }

  /** Starts the program at `atMs`, and kills it after `use`, with or without closing its store first. */
  async run(atMs: number, ending: 'close' | 'kill', use: (shop: Shop) => Promise<void>): Promise<void> {
    const cluster = this.#cluster;
    cluster.run(atMs - cluster.nowMs);
    this.#member.start();
    const { replica, seams } = cluster.theLeader;
    assert.ok(replica && seams);
    const clock: Clock = {
      nowMs: () => cluster.nowMs,
      dateMs: () => seams.wallClock.dateMs(),
      after: (delayMs, callback) => {
        let isCancelled = false;
        cluster.after(delayMs, () => isCancelled || this.#member.replica !== replica || callback());
        return () => (isCancelled = true);
      },
    };
    const executor = new ReplicaExecutor(replica, { clusterId: 1, memberId: 1, faulted: cluster.faulted });
    const draws = cluster.random.stream('program');
    const random = (): number => draws.integer(2 ** 32) / 2 ** 32;
    const store = new ClosableStore(
      new MemberBackend(privilegedExecutor(executor), { clock, random, isSimulated: true }),
    );
    const shop = openShop(store, {
      lifetimeMs: HOUR_MS,
      ...this.#options,
      reports: '*/12 * * * *',
      onError: (error) => this.#errors.push(error),
    });
    await use(shop);
    if (ending === 'close') await this.#finish(Promise.all([store.close(), shop.ended]));
    this.#member.kill();
  }

  async visit(shop: Shop): Promise<void> {
    await this.#finish(shop.visit(this.#customers++));
  }

  /** Lets time pass, and then notes the store's size. */
  async wait(forMs: number): Promise<void> {
    const untilMs = this.#cluster.nowMs + forMs;
    await this.#finish(new Promise((resolve) => this.#cluster.after(untilMs - this.#cluster.nowMs, () => resolve(0))));
    const { bytes, keyCount, leaseCount } = this.#member.store;
    const peak = this.#peaks[Math.floor(untilMs / DAY_MS)];
    assert.ok(peak);
    peak.bytes = Math.max(peak.bytes, bytes);
    peak.keys = Math.max(peak.keys, keyCount);
    peak.leases = Math.max(peak.leases, leaseCount);
  }

  async #finish(work: Promise<unknown>): Promise<void> {
    const state = { isOver: false };
    void Promise.allSettled([work]).then(() => (state.isOver = true));
    for (await nextIteration(); !state.isOver; await nextIteration()) this.#cluster.step();
    await work;
  }

  /** The margin covers the phases of periodic work. One key a day would exceed it. */
  assertLevel(): void {
    assert.deepEqual(this.#errors, []);
    const third = this.#peaks[2];
    assert.ok(third);
    for (const [figure, margin] of [
      ['keys', 10],
      ['leases', 10],
      ['bytes', third.bytes / 10],
    ] as const) {
      const days = this.#peaks.map((peak) => peak[figure]);
      assert.ok(Math.max(...days.slice(3)) <= third[figure] + margin, `${figure} by day: ${days.join(' ')}`);
    }
  }

  /** Returns a counter of the shop. */
  count(key: string): number {
    this.#member.start();
    return Number(Buffer.from(this.#cluster.theLeader.store.get(key)?.value ?? []).toString());
  }
}

// The schedule imports this module when it first runs, which would take real time.
await import('@quorate/recipes/cron/cron');

test('storage use stays bounded for an application that is killed or closed every night', async () => {
  // Ticks of 20 ms would number 130 million.
  const program = new Program(
    { tickMs: 4 * MINUTE_MS, heartbeatTicks: 1, electionTicks: 10 },
    { leaseMs: 2 * HOUR_MS, onceEvery: 1 },
  );
  for (let day = 0; day < DAYS; day++) {
    await program.run(day * DAY_MS + 10 * MINUTE_MS, day % 2 === 1 ? 'kill' : 'close', async (shop) => {
      for (let visit = 0; visit < 20; visit++) {
        await program.visit(shop);
        await program.wait((OPEN_HOURS * HOUR_MS) / 20);
      }
    });
  }
  program.assertLevel();
  assert.ok(program.count('mails-sent') >= 0.85 * 20 * DAYS);
  assert.ok(program.count('reports') >= 20 * DAYS);
});

test('storage use stays bounded for an application that opens its store briefly every hour', async () => {
  // Records of `once` and the history's retention count only the time in which the store is open, which is a minute in
  // this month.
  const settings = { snapshotLogBytesMin: 8 * 1024, historyBytesMax: 4 * 1024 };
  const program = new Program(settings, { leaseMs: 10_000, onceEvery: Number.POSITIVE_INFINITY });
  for (let run = 0; run < 24 * DAYS; run++) {
    await program.run(run * HOUR_MS + MINUTE_MS, 'close', async (shop) => {
      await program.visit(shop);
      await program.wait(60);
    });
  }
  program.assertLevel();
  assert.ok(program.count('mails-sent') >= 0.85 * 24 * DAYS);
});
