/**
 * Tests which member a backup comes from, and the advice for a lost majority. recovery/lost-majority.slow.test.ts has
 * real members.
 */

import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { Client } from '@quorate/client';
import type { Failure, MemberExecutor } from '@quorate/member';
import { bestSurvivor } from '@quorate/server/common';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate as plainQuorate, unusedAddress } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { testModes } from '@quorate/testkit/servers/modes';
import { executorWith, runEtcd as runPlain } from '@quorate/testkit/servers/server';
import { pipeAndVerify, saveStream } from '../../src/backup/snapshot-file.js';
import { backupWarning } from '../../src/cluster/survivor.js';

const NO_LEADER: Failure = { ok: false, code: 'no-leader', outcome: 'rejected', message: 'no leader' };

const cutOff = (executor: MemberExecutor): MemberExecutor =>
  executorWith(executor, { read: (_consistency, done) => done(NO_LEADER) });

function backupFile(t: TestContext): string {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-backups-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return path.join(dir, 'backup.db');
}

/** Starts a load balancer that passes each TCP connection to the next address. Resolves with its own address. */
async function roundRobin(t: TestContext, addresses: readonly string[]): Promise<string> {
  let connections = 0;
  const link = await Link.to(() => addresses[connections++ % addresses.length]);
  t.after(() => link.close());
  return link.endpoint;
}

const keysOf = (json: string): unknown => (JSON.parse(json) as { readonly keys: number }).keys;

testModes(
  'snapshot save tries the next endpoint when a member is partitioned from the cluster',
  async (t, { quorate, runEtcd }) => {
    const [behind, current] = [await runEtcd(t, { executor: cutOff }), await runEtcd(t)];
    await current.member.kv.put('new', 'x');
    const save = ['snapshot', 'save', backupFile(t), '--json', '-e', behind.address];
    const failed = await quorate([...save, '-e', await unusedAddress(), '--timeout', '500ms']);
    assert.equal(failed.code, 4, failed.err);
    assert.match(failed.err, /no member could confirm that its data is current.* --stale/);
    assert.equal(existsSync(save[2] ?? ''), false);
    assert.equal(keysOf((await quorate([...save, '-e', current.address])).out), 1);
  },
);

testModes(
  'snapshot save can download from a learner unless the user logs in with a password',
  async (t, { login, quorate, runEtcd }) => {
    const { address } = await runEtcd(t, { executor: (executor) => executorWith(executor, { isLearner: () => true }) });
    const voter = await runEtcd(t);
    await voter.member.kv.put('only at the voter', 'x');
    const next = login === 'password' ? ['-e', voter.address] : [];
    const { out } = await quorate(['snapshot', 'save', backupFile(t), '--json', '-e', address, ...next]);
    assert.equal(keysOf(out), login === 'password' ? 1 : 0);
  },
);

test('snapshot save requires --stale for a learner that stopped serving because of a split brain', async (t) => {
  const { address } = await runPlain(t, {
    executor: (own) => executorWith(own, { isLearner: () => true }),
    isYielding: () => true,
  });
  const save = ['snapshot', 'save', backupFile(t), '-e', address];
  const refused = await plainQuorate([...save, '--timeout', '500ms']);
  assert.equal(refused.code, 4, refused.err);
  assert.equal((await plainQuorate([...save, '--stale'])).code, 0);
});

testModes("snapshot save discards a backup that is behind the cluster's current revision", async (t, mode) => {
  const behind = await mode.runEtcd(t);
  const snapshot: MemberExecutor['snapshot'] = () => behind.member.executor.snapshot();
  const { address, member } = await mode.runEtcd(t, { executor: (executor) => executorWith(executor, { snapshot }) });
  await member.kv.put('new', 'x');
  const file = backupFile(t);
  const { code, err } = await mode.quorate(['snapshot', 'save', file, '-e', address]);
  assert.deepEqual([code, existsSync(file)], [4, false]);
  assert.match(err, /the backup is at revision 1, but the cluster is at 2/);
});

test('snapshot save rejects a stale backup when a load balancer routes the download to a lagging learner', async (t) => {
  const learner = await runPlain(t, { executor: (own) => executorWith(own, { isLearner: () => true }) });
  const current = await runPlain(t);
  await current.member.kv.put('new', 'x');
  const file = backupFile(t);
  const address = await roundRobin(t, [learner.address, current.address]);
  const { code, err } = await plainQuorate(['snapshot', 'save', file, '-e', address]);
  assert.deepEqual([code, existsSync(file)], [4, false]);
  assert.match(err, /the backup is at revision 1, but the cluster is at 2/);
});

for (const role of ['voter', 'learner']) {
  test(`snapshot save discards a backup whose cluster ID differs from the ID reported by the ${role}`, async (t) => {
    const { address } = await runPlain(t, {
      executor: (own) =>
        executorWith(own, {
          header: Object.create(own.header, { clusterId: { value: 2 } }) as MemberExecutor['header'],
          isLearner: () => role === 'learner',
        }),
    });
    const file = backupFile(t);
    const { code, err } = await plainQuorate(['snapshot', 'save', file, '-e', address]);
    assert.deepEqual([code, existsSync(file)], [4, false]);
    assert.match(err, /the backup came from cluster \w+, but the endpoint previously responded as cluster 2/);
  });
}

test('a piped backup that fails verification is left incomplete so that it cannot be restored', async (t) => {
  const { address } = await runPlain(t);
  const client = new Client({ endpoints: [address] });
  t.after(() => client.close());
  const written: Uint8Array[] = [];
  const write = (piece: Uint8Array): Promise<void> => Promise.resolve(void written.push(piece));
  await assert.rejects(
    pipeAndVerify(client.maintenance.snapshot(), 'the pipe', write, () => assert.fail('too old')),
    /too old/,
  );
  const file = backupFile(t);
  writeFileSync(file, Buffer.concat(written));
  assert.equal((await plainQuorate(['snapshot', 'status', file])).code, 1);
});

test('no file is left behind when a backup download is corrupt, truncated or interrupted', async (t) => {
  const { address } = await runPlain(t);
  const client = new Client({ endpoints: [address] });
  t.after(() => client.close());
  await storeOf(client).kv.put('large', Buffer.alloc(600_000));
  const pieces: Buffer[] = [];
  for await (const piece of client.maintenance.snapshot()) pieces.push(piece);
  const file = backupFile(t);
  const save = (source: Iterable<Buffer>): Promise<unknown> =>
    saveStream(Readable.from(source), file, { overwrite: false, check: () => {} });
  await assert.rejects(save([]), /unexpected end of stream/);
  await assert.rejects(save(pieces.slice(0, -2)), /SHA-256 checksum is missing|unexpected end of stream/);
  await assert.rejects(save(pieces.with(pieces.length - 1, Buffer.alloc(32))), /SHA-256 does not match/);
  await assert.rejects(save(pieces.with(8, Buffer.alloc(32 * 1024, 1))), /block checksum/);
  const lost = new Error('the connection is lost');
  function* interrupted(): Generator<Buffer> {
    yield* pieces;
    throw lost;
  }
  await assert.rejects(save(interrupted()), (error) => error === lost);
  assert.deepEqual(readdirSync(path.dirname(file)), []);
  await save(pieces);
});

test('bestSurvivor() picks the member with the most up-to-date log', () => {
  const deposed = { name: 'deposed', lastTerm: 2, lastIndex: 50, appliedIndex: 10 };
  const lagging = { name: 'lagging', lastTerm: 3, lastIndex: 12, appliedIndex: 12 };
  const best = { name: 'best', lastTerm: 3, lastIndex: 16, appliedIndex: 9 };
  assert.equal(bestSurvivor([deposed, lagging, best]), best);
});

test("a warning is shown when a backup is missing the last entries of the member's log", () => {
  const view = { name: 'node3', lastIndex: 16, appliedIndex: 9 };
  assert.match(backupWarning({ index: 9 }, view) ?? '', /is missing the last 7 entries in node3's log/);
  assert.match(backupWarning({ index: 9 }, undefined) ?? '', /may be missing/);
  assert.equal(backupWarning({ index: 16 }, view), undefined);
});
