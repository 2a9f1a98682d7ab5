/** Tests the way from a bucket to a state: rebuilding a moment, making it a new cluster's, and rehearsing a restore. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Command, rangeOf } from '@quorate/state-machine';
import type { MemoryBucket } from '../../src/bucket/memory-bucket.js';
import { BucketError } from '../../src/common/errors.js';
import { REVISION_GAP } from '../../src/common/options.js';
import { Archive } from '../../src/format/archive.js';
import { parseKeys } from '../../src/format/keys.js';
import type { RestoreTarget } from '../../src/read/plan.js';
import { prepareForNewCluster } from '../../src/rebuild/new-cluster.js';
import { type RebuildResult, rebuild } from '../../src/rebuild/rebuild.js';
import { verify } from '../../src/rebuild/verify.js';
import { bytesOf, History, put, START_MS } from './history.js';

const LATEST: RestoreTarget = { kind: 'latest' };

const at = (revision: number): RestoreTarget => ({ kind: 'revision', revision });
const grant = (lease: bigint): Command['operation'] => ({ kind: 'lease-grant', lease, ttlSeconds: 1, timeMs: 0 });
const bucketOf = ({ archive }: History): MemoryBucket => archive.bucket as MemoryBucket;

function contentOf({ state }: RebuildResult): string {
  const response = state.store.range(rangeOf('\0', '\0'));
  assert.ok(response.kind === 'range');
  return response.keyValues.map(({ key, value }) => `${key}=${Buffer.from(value).toString()}`).join(' ');
}

function damage(history: History, name: string): void {
  const bytes = bucketOf(history).files.get(name) as Uint8Array;
  bytes[bytes.length - 5] = (bytes.at(-5) ?? 0) ^ 1;
}

describe('rebuild()', () => {
  it('reproduces the exact state at each revision, across full backups', async () => {
    const history = await History.begin();
    const states = new Map<number, Buffer>();
    for (let count = 1; count <= 6; count++) {
      await history.log(put(`key${count % 4}`, String(count)));
      states.set(history.state.store.revision, bytesOf(history.state));
      if (count === 3) await history.full();
    }
    for (const [revision, bytes] of states) {
      assert.deepEqual(bytesOf((await rebuild(history.archive, at(revision))).state), bytes);
    }
    assert.deepEqual(bytesOf((await rebuild(history.archive, LATEST)).state), bytesOf(history.state));
  });

  it('stops replaying the log at the requested revision or time', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'), put('a', '2'), put('a', '3'));
    await history.log(put('a', '4'));
    assert.equal(contentOf(await rebuild(history.archive, at(3))), 'a=2');
    const early = await rebuild(history.archive, { kind: 'time', timeMs: START_MS + 1_999 });
    assert.deepEqual([contentOf(early), early.moment.timeMs, early.isPastEnd], ['a=3', START_MS + 1_000, false]);
    assert.equal((await rebuild(history.archive, { kind: 'time', timeMs: START_MS + 9_000 })).isPastEnd, true);
  });

  it('warns if changes to users made after the target revision are left out', async () => {
    const history = await History.begin();
    await history.log({ kind: 'auth', change: 'add-user', user: 'leaver', passwordHash: '' }, put('a', '1'));
    await history.log(put('a', '2'));
    const file = await history.log({ kind: 'auth', change: 'delete-user', user: 'leaver' });
    const warningsAt = async (revision: number): Promise<string> =>
      (await rebuild(history.archive, at(revision), { restoresUsers: true })).warnings.join();
    assert.equal(await warningsAt(2), '');
    assert.match(await warningsAt(3), /^restoring revision 3 omits .*: delete-user "leaver"\./);
    damage(history, file);
    assert.match(await warningsAt(3), /an unreadable file/);
    await history.log(put('a', '3'));
    bucketOf(history).files.delete(file);
    assert.match(await warningsAt(3), /an unreadable file/);
  });

  for (const kind of ['denied', 'unavailable'] as const) {
    it(`succeeds with a warning if reading the log file after the target fails with "${kind}"`, async () => {
      const history = await History.begin();
      await history.log(put('a', '1'));
      const next = await history.log(put('a', '2'));
      await history.log(put('a', '3'));
      bucketOf(history).intercept = async (_operation, name, perform) =>
        name === next ? Promise.reject(new BucketError(kind, 'no')) : perform();
      const rebuilt = await rebuild(history.archive, at(2), { restoresUsers: true });
      assert.equal(contentOf(rebuilt), 'a=1');
      assert.match(rebuilt.warnings.join(), /an unreadable file/);
    });
  }

  it('does not expire leases just because the backup is old', async () => {
    const history = await History.begin();
    await history.log(grant(1n), put('held', 'x', 1n));
    const { state } = await rebuild(history.archive, LATEST);
    assert.deepEqual([state.store.revision, state.store.leaseKeys(1n)], [2, ['held']]);
  });

  it('can stop at any revision within a log entry that expires several leases', async () => {
    const history = await History.begin();
    await history.log(grant(1n), grant(2n), grant(3n), put('a', '1', 1n), put('b', '2', 2n), put('c', '3', 3n));
    await history.log({ kind: 'lease-expire', leases: [1n, 2n, 3n], timeMs: 5_000 }, put('d', '4'));
    const contents = [];
    for (const revision of [5, 6, 7, 8]) contents.push(contentOf(await rebuild(history.archive, at(revision))));
    assert.deepEqual(contents, ['b=2 c=3', 'c=3', '', 'd=4']);
  });

  it('rejects a revision that never existed or is newer than the backup', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'), { kind: 'raise-revision', revision: 100 });
    await assert.rejects(rebuild(history.archive, at(50)), /revision 50 never existed/);
    await assert.rejects(rebuild(history.archive, at(500)), /has no revision 500/);
  });

  it('fails if the replay produces a different revision than the cluster had', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'));
    history.state.store.raiseRevision(1);
    await history.log(put('a', '2'));
    await assert.rejects(
      rebuild(history.archive, LATEST),
      /produces revision 3, but the cluster had 4.*\(revision 2\)/,
    );
  });

  for (const fault of ['missing', 'damaged', 'foreign'] as const) {
    it(`reports a ${fault} log file and the last restorable point`, async () => {
      const history = await History.begin();
      const first = await history.log(put('a', '1'));
      const name = await history.log(put('a', '2'));
      await history.log(put('a', '3'));
      const { files } = bucketOf(history);
      if (fault === 'missing') files.delete(name);
      else if (fault === 'damaged') damage(history, name);
      else files.set(name, files.get(first) as Uint8Array);
      const lastGood = { index: 3, revision: 2, timeMs: START_MS + 1_000 };
      await assert.rejects(rebuild(history.archive, LATEST), { file: name, lastGood });
      assert.equal(contentOf(await rebuild(history.archive, at(2))), 'a=1');
    });
  }

  it('names the file that it cannot decrypt when the key is wrong', async () => {
    const bucket = bucketOf(await History.begin());
    bucket.files.clear();
    const withKey = (digit: string): Archive => new Archive({ bucket, keys: parseKeys(digit.repeat(64), 'keys') });
    await History.begin(withKey('1'));
    await assert.rejects(rebuild(withKey('2'), LATEST), { kind: 'wrong-key', message: /\/done / });
  });
});

describe('restored cluster state', () => {
  /** A revision beyond any that the clock gives. */
  const HIGH = 2 ** 51;

  it('the new revision is far above every revision in the backup, even when restoring to an early point', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'), put('a', '2'), { kind: 'raise-revision', revision: HIGH });
    const rebuilt = await rebuild(history.archive, at(3));
    const { raisedRevision } = await prepareForNewCluster(rebuilt, history.timeMs);
    const { revision, compactRevision, historyBytes } = rebuilt.state.store;
    assert.equal(raisedRevision, HIGH + REVISION_GAP + 1);
    assert.deepEqual([revision, compactRevision, contentOf(rebuilt)], [raisedRevision, raisedRevision, 'a=2']);
    assert.ok(historyBytes < history.state.store.bytes);
  });

  it('the revision bump grows with the age of the backup, up to a limit', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'), { kind: 'raise-revision', revision: HIGH });
    const addedAfter = async (ageMs: number): Promise<number> => {
      const rebuilt = await rebuild(history.archive, at(2));
      const { raisedRevision } = await prepareForNewCluster(rebuilt, history.timeMs + ageMs);
      return raisedRevision - rebuilt.highestRevision - REVISION_GAP;
    };
    assert.deepEqual([await addedAfter(1_000), await addedAfter(2_000)], [1_000_000, 2_000_000]);
    assert.deepEqual([await addedAfter(-1_000), await addedAfter(1e15)], [0, 31_536_000_000_000]);
  });

  it('a restore goes by the clock, so that it exceeds a restore from a backup that it does not know', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'));
    const { raisedRevision } = await prepareForNewCluster(await rebuild(history.archive, LATEST), Date.UTC(2030, 0));
    assert.equal(raisedRevision, 1_000 * (Date.UTC(2030, 0) - Date.UTC(2025, 0)));
  });

  it('alarms are cleared and the signing key for auth tokens is replaced', async () => {
    const history = await History.begin();
    const tokenKey = new Uint8Array(32).fill(7);
    await history.log(
      { kind: 'alarm', action: 'activate', alarm: 'no-space', member: 1 },
      { kind: 'auth', change: 'add-user', user: 'root', passwordHash: '' },
      { kind: 'auth', change: 'grant-role', user: 'root', role: 'root' },
      { kind: 'alarm', action: 'activate', alarm: 'corrupt', member: 0 },
      { kind: 'auth', change: 'enable', tokenKey },
    );
    const rebuilt = await rebuild(history.archive, LATEST);
    const { store } = rebuilt.state;
    assert.deepEqual([store.alarms().length, store.auth.tokenKey], [2, tokenKey]);
    await prepareForNewCluster(rebuilt);
    assert.deepEqual([store.alarms(), store.auth.isEnabled, store.auth.tokenKey.length], [[], true, 32]);
    assert.notDeepEqual(store.auth.tokenKey, tokenKey);
  });
});

async function twoFulls(): Promise<{ history: History; log: string; part: string }> {
  const history = await History.begin();
  const log = await history.log(put('a', '1'));
  await history.log(put('b', '2'));
  const part = await history.full();
  await history.log(put('c', '3'));
  return { history, log, part };
}

describe('verify()', () => {
  it('replays across full backups to the end of the log and records the result', async () => {
    const { history } = await twoFulls();
    const { from, to, fulls, keys, isRecorded } = await verify(history.archive);
    assert.deepEqual([from.revision, to.revision, fulls, keys, isRecorded], [1, 4, 2, 3, true]);
    assert.equal((await history.archive.readVerification(history.timeline.id))?.revision, 4);
    await history.full();
    assert.equal((await verify(history.archive)).from.revision, 3);
    assert.equal((await verify(history.archive, { isWhole: true })).fulls, 3);
  });

  it('passes with read-only credentials', async () => {
    const { history } = await twoFulls();
    bucketOf(history).intercept = async (operation, _name, perform) => {
      if (operation === 'put' || operation === 'delete') throw new BucketError('denied', 'access denied');
      return perform();
    };
    const { isRecorded, warnings } = await verify(history.archive);
    assert.equal(isRecorded, false);
    assert.match(warnings.join(), /failed to record.*access denied/);
  });

  it('detects a full backup whose files are intact but whose state does not match the log', async () => {
    const history = await History.begin();
    await history.log(put('a', '1'));
    history.state.store.apply({ operation: grant(9n), limits: undefined });
    await history.full();
    const message = /one of the two is wrong/;
    await assert.rejects(verify(history.archive), { kind: 'damaged', message, file: undefined, lastGood: undefined });
    assert.equal(await history.archive.readVerification(history.timeline.id), undefined);
  });

  it('attributes a state mismatch to the full backup taken by a leader whose data had diverged', async () => {
    const history = await History.begin();
    const { store } = history.state;
    await history.log(put('a', '1'));
    store.apply({ operation: grant(9n), limits: undefined });
    const file = (await history.full(2)).replace(/\/\d+$/, '');
    await history.check(2);
    const verdict = {
      kind: 'damaged',
      file,
      message: /member n2, which later failed a consistency check/,
      lastGood: undefined,
    };
    await assert.rejects(verify(history.archive), verdict);
    store.apply({ operation: { kind: 'lease-revoke', lease: 9n }, limits: undefined });
    await history.full(3);
    await assert.rejects(verify(history.archive), verdict);
  });

  it('fails if the only full backup was taken by a leader whose data had diverged', async () => {
    const history = await History.begin();
    await history.check(1);
    await assert.rejects(verify(history.archive), { message: /member n1, .* no other full backup confirms it/ });
    await history.full(2);
    assert.equal((await verify(history.archive)).fulls, 2);
  });

  it('detects damage in the newest full backup', async () => {
    const { history, part } = await twoFulls();
    damage(history, part);
    await assert.rejects(verify(history.archive), { file: part });
  });

  it('detects a lost log file before the newest full backup', async () => {
    const { history, log } = await twoFulls();
    bucketOf(history).files.delete(log);
    assert.equal(contentOf(await rebuild(history.archive, LATEST)), 'a=1 b=2 c=3');
    await assert.rejects(verify(history.archive), { kind: 'missing', file: log });
  });

  it('warns about missing log entries that are older than the range being verified', async () => {
    const { history, log } = await twoFulls();
    bucketOf(history).files.delete(log);
    await history.full();
    assert.match((await verify(history.archive)).warnings.join(), /^entries \d+ to \d+ are not in the bucket/);
    await assert.rejects(verify(history.archive, { isWhole: true }), { kind: 'missing', file: log });
  });

  it('passes with a warning if a gap in the log is followed by a full backup', async () => {
    const history = await History.begin();
    history.lose(put('a', '1'));
    await history.full();
    await history.log(put('b', '2'));
    const { keys, warnings } = await verify(history.archive);
    assert.deepEqual(
      [keys, warnings],
      [2, ['entries 3 to 3 are not in the bucket, so their revisions cannot be restored']],
    );
  });

  it('also checks the files before a gap in the log when verifying the whole backup', async () => {
    const history = await History.begin();
    const early = [...bucketOf(history).files.keys()].find((name) => name.endsWith('/000000')) ?? '';
    await history.log(put('a', '1'));
    history.lose(put('a', '2'));
    await history.full();
    await history.log(put('b', '2'));
    const { from, fulls } = await verify(history.archive, { isWhole: true });
    assert.deepEqual([from.revision, fulls], [1, 1]);
    damage(history, early);
    await assert.rejects(verify(history.archive, { isWhole: true }), { file: early });
    const { files } = bucketOf(history);
    for (const name of files.keys()) if (name.startsWith(early.replace(/000000$/, ''))) files.delete(name);
    assert.match(
      (await verify(history.archive, { isWhole: true })).warnings.join(),
      /entries .* are not reachable from any intact full backup/,
    );
  });

  it('warns about unrestorable log entries if the oldest full backup is missing', async () => {
    const history = await History.begin();
    const done = [...bucketOf(history).files.keys()].find((name) => name.endsWith('/done')) ?? '';
    await history.log(put('a', '1'), put('a', '2'));
    await history.full();
    bucketOf(history).files.delete(done);
    assert.match(
      (await verify(history.archive, { isWhole: true })).warnings.join(),
      /entries .* are not reachable from any intact full backup/,
    );
  });

  it('starts over if the full backup that it is reading is deleted', async (t) => {
    const { history } = await twoFulls();
    const bucket = bucketOf(history);
    const first = [...bucket.files.keys()].find((name) => name.endsWith('/000000')) ?? '';
    const get = bucket.get.bind(bucket);
    t.mock.method(bucket, 'get', (...given: Parameters<typeof get>) => {
      if (given[0] === first) for (const name of [first, first.replace(/000000$/, 'done')]) bucket.files.delete(name);
      return get(...given);
    });
    assert.equal((await verify(history.archive, { isWhole: true })).fulls, 1);
  });

  it('warns if the first full backup after a gap in the log is missing', async () => {
    const history = await History.begin();
    history.lose(put('a', '1'));
    await history.full();
    const done = [...bucketOf(history).files.keys()].findLast((name) => name.endsWith('/done')) ?? '';
    for (const value of '12') await history.log(put('b', value));
    await history.full();
    bucketOf(history).files.delete(done);
    assert.match(
      (await verify(history.archive, { isWhole: true })).warnings.join(),
      /entries 4 to 4 are not reachable from any intact full backup/,
    );
  });
});

it('rebuild() rejects a target that the running cluster has not confirmed as uploaded', async () => {
  const history = await History.begin();
  for (const value of '123') await history.log(put('a', value));
  const own = (target: RestoreTarget, pendingMs: number): Promise<RebuildResult> =>
    rebuild(history.archive, target, { timeline: history.timeline.id, uploaded: { uploadedIndex: 3, pendingMs } });
  const time = { kind: 'time', timeMs: START_MS + 1_500 } as const;
  assert.deepEqual([contentOf(await own(at(2), 1)), contentOf(await own(time, 0))], ['a=1', 'a=1']);
  for (const target of [at(3), time]) await assert.rejects(own(target, 1), { message: /has not confirmed/ });
});
