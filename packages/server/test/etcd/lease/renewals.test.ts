/** Tests lease renewals in quick succession: which ones reach the log, and what they return. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Result } from '@quorate/replica';
import { type Command, type LeaseId, type Response, renewalSlackMs } from '@quorate/state-machine';
import type { EtcdDependencies } from '../../../src/etcd/common/dependencies.js';
import type { ClockReadings } from '../../../src/etcd/common/logged-renewals.js';
import { Renewals } from '../../../src/etcd/lease/renewals.js';

const LEASE: LeaseId = 7n;

/** A fake member that holds at most one lease and counts the renewals written to its log. */
class Member {
  logged = 0;
  reads = 0;
  counted = 0;
  isThere = true;
  mayRenew = true;
  ttlSeconds = 9;
  deadlineMs = 0;
  isLeader = true;
  clusterVersion = 3;
  moment: ClockReadings = { monotonicMs: 0, wallMs: 0 };
  readonly #renewals: Renewals;

  constructor() {
    const executor = {
      header: { revision: 5 },
      isCurrentLeader: () => this.isLeader,
      countRenewal: () => this.counted++,
      timeMs: () => this.moment.monotonicMs,
      execute: (_: Command, done: (result: Result<Response>) => void): void => {
        this.logged++;
        const { ttlSeconds } = this;
        const lease = { kind: 'lease', revision: 5, lease: LEASE, ttlSeconds } as const;
        if (this.isThere) this.grant(ttlSeconds, renewalSlackMs(ttlSeconds));
        done({ ok: true, value: this.isThere ? lease : { kind: 'error', code: 'lease-not-found' } });
      },
      read: (_: string, done: (result: Result<undefined>) => void): void => {
        this.reads++;
        done({ ok: true, value: undefined });
      },
      store: () => ({
        lease: () =>
          this.isThere ? { lease: LEASE, ttlSeconds: this.ttlSeconds, deadlineMs: this.deadlineMs } : undefined,
      }),
    };
    const refusalOf = (): object | undefined => (this.mayRenew ? undefined : {});
    const cluster = { status: () => ({ clusterVersion: this.clusterVersion }) };
    this.#renewals = new Renewals(
      { executor, cluster, checkPermission: refusalOf } as unknown as EtcdDependencies,
      () => this.moment,
    );
  }

  grant(ttlSeconds: number, slackMs = 0): void {
    this.ttlSeconds = ttlSeconds;
    this.deadlineMs = this.moment.monotonicMs + 1000 * ttlSeconds + slackMs;
  }

  /** Renews the lease at the given time and returns the response. */
  renew(monotonicMs: number, wallMs: number = monotonicMs): string {
    this.moment = { monotonicMs, wallMs };
    let answer = 'none';
    this.#renewals.renew(LEASE, (result) => {
      answer = result.ok && result.value.kind === 'lease' ? `${result.value.ttlSeconds} s` : 'gone';
    });
    return answer;
  }
}

test('most renewals skip the Raft log when a lease is renewed frequently', () => {
  const member = new Member();
  for (let ms = 0; ms < 9_000; ms += 90) assert.equal(member.renew(ms), '9 s');
  assert.deepEqual([member.logged, member.reads], [10, 0]);
  member.isLeader = false;
  for (let ms = 9_000; ms < 18_000; ms += 90) assert.equal(member.renew(ms), '9 s');
  assert.deepEqual([member.logged, member.reads, member.counted], [20, 90, 180]);
});

test('a lease renewal is written to the Raft log if the lease was recreated or the caller lost permission', () => {
  for (const ttlSeconds of [9, 2, 20]) {
    const member = new Member();
    member.renew(0);
    member.moment = { monotonicMs: 10, wallMs: 10 };
    member.grant(ttlSeconds);
    assert.equal(member.renew(20), `${ttlSeconds} s`);
    assert.equal(member.logged, 2, `${ttlSeconds} s`);
  }
  const member = new Member();
  member.renew(0);
  member.mayRenew = false;
  member.renew(20);
  assert.deepEqual([member.logged, member.counted], [2, 0]);
});

test('a lease renewal is written to the Raft log whenever skipping the log would be unsafe', () => {
  const member = new Member();
  member.renew(0);
  member.renew(10, 5_000);
  member.renew(20, 4_000);
  assert.equal(member.logged, 3);
  member.isThere = false;
  assert.equal(member.renew(30, 4_010), 'gone');
  assert.equal(member.logged, 4);
  const older = new Member();
  older.clusterVersion = 2;
  for (let ms = 0; ms < 100; ms += 10) older.renew(ms);
  assert.equal(older.logged, 10);
});
