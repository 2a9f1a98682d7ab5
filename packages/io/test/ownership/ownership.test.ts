/**
 * Tests a member's lock on a data directory that several machines share, while another process tries to take the
 * directory.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { DiskError } from '../../src/interfaces/disk.js';
import { LockRenewer } from '../../src/ownership/ownership.js';
import { type ForeignLockFiles, Takeover } from '../../src/ownership/takeover.js';

const TAKEOVER_TIMEOUT_MS = 1_000;

/** Simulates a process that holds the directory lock. The test controls its clock and its lock renewals. */
class Held {
  nowMs = 0;
  isThere = true;
  readonly lost: DiskError[] = [];
  #wake = (): void => {};
  readonly folder = new LockRenewer({
    clock: { nowMs: () => this.nowMs },
    loop: {
      timer: (run) => {
        this.#wake = run;
        return { start: () => {}, stop: () => {} };
      },
    },
    takeoverTimeoutMs: TAKEOVER_TIMEOUT_MS,
    renew: (done) => done(this.isThere ? undefined : new DiskError('not-found', 'lock', 'a claim', 'gone')),
    lost: (error) => this.lost.push(error),
  });

  renew(): void {
    this.#wake();
  }
}

class Claims implements ForeignLockFiles {
  readonly signs = new Map([
    ['a', '1'],
    ['b', '1'],
  ]);
  readonly taken = new Map<string, string>();
  onTake: (claim: string) => void = () => {};

  fingerprintOf(claim: string): string | undefined {
    return this.signs.get(claim);
  }

  revoke(claim: string): string | undefined {
    this.onTake(claim);
    const sign = this.signs.get(claim);
    if (sign === undefined) return undefined;
    this.signs.delete(claim);
    this.taken.set(claim, sign);
    return sign;
  }

  restore(claim: string): void {
    this.signs.set(claim, this.taken.get(claim) ?? '');
    this.taken.delete(claim);
  }
}

describe('shared directory ownership', () => {
  test('a holder stops trusting its lock after half the takeover timeout passes without a renewal', () => {
    const held = new Held();
    held.nowMs = TAKEOVER_TIMEOUT_MS / 2;
    assert.equal(held.folder.mayBeLost, false);
    held.nowMs += 1;
    assert.equal(held.folder.mayBeLost, true);
    held.renew();
    assert.equal(held.folder.mayBeLost, false);
  });

  test('[D2] a holder does not regain a lost lock even if the lock file reappears', () => {
    const held = new Held();
    held.isThere = false;
    const answers: (string | undefined)[] = [];
    held.folder.confirm((error) => answers.push(error?.code));
    held.isThere = true;
    held.folder.confirm((error) => answers.push(error?.code));
    assert.deepEqual(answers, ['denied', 'denied']);
    assert.equal(held.lost.length, 1);
    assert.equal(held.folder.mayBeLost, true);
  });
});

describe('shared directory takeover', () => {
  test('locks that are not renewed within the takeover timeout are revoked', () => {
    const claims = new Claims();
    const takeover = new Takeover(claims, ['a', 'b'], TAKEOVER_TIMEOUT_MS, 0);
    assert.equal(takeover.poll(TAKEOVER_TIMEOUT_MS - 1), undefined);
    assert.equal(takeover.poll(TAKEOVER_TIMEOUT_MS), 'over');
    assert.deepEqual([...claims.taken.keys()], ['a', 'b']);
  });

  test('[D2] the takeover is aborted if the current holder renews its lock', () => {
    const claims = new Claims();
    const takeover = new Takeover(claims, ['a', 'b'], TAKEOVER_TIMEOUT_MS, 0);
    claims.signs.set('b', '2');
    assert.deepEqual(takeover.poll(1), { alive: 'b' });
    assert.equal(claims.taken.size, 0);
  });

  test('[D2] the takeover is rolled back if a holder renews its lock at the last moment', () => {
    const claims = new Claims();
    const takeover = new Takeover(claims, ['a', 'b'], TAKEOVER_TIMEOUT_MS, 0);
    claims.onTake = (claim) => {
      if (claim === 'b') claims.signs.set('b', '2');
    };
    assert.deepEqual(takeover.poll(TAKEOVER_TIMEOUT_MS), { alive: 'b' });
    assert.deepEqual([...claims.signs.keys()], ['a', 'b']);
  });

  test('the takeover succeeds even if a holder releases its lock in the meantime', () => {
    const claims = new Claims();
    const takeover = new Takeover(claims, ['a', 'b'], TAKEOVER_TIMEOUT_MS, 0);
    claims.signs.delete('a');
    assert.equal(takeover.poll(TAKEOVER_TIMEOUT_MS), 'over');
    assert.deepEqual([...claims.taken.keys()], ['b']);
  });
});
