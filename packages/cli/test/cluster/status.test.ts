/** Tests what `quorate status` says about a member's release and a failing backup, and to whom. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BackupStatus, openStandalone } from '@quorate/member';
import { QUORATE_VERSION } from '@quorate/server';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

const COUNTS = { uploadedIndex: 1, pendingMs: 0, uploads: 1, uploadedBytes: 1, errors: 0, gaps: 0 };

test('status --strict exits with code 1 when the continuous backup is failing', async (t) => {
  const alone = openStandalone();
  t.after(() => alone.close());
  let backup: BackupStatus = { url: 's3://vault/app', state: 'ok', ...COUNTS };
  const cluster = { ...alone.cluster, status: () => ({ ...alone.cluster.status(), backup }) };
  const server = await runEtcd(t, { cluster });
  await setUpAuth(server);
  const status = (user: string, ...flags: string[]) =>
    quorate(['status', '-e', server.address, '--user', `${user}:${PASSWORD}`, ...flags]);
  assert.equal((await status('root', '--strict')).code, 0);

  backup = { ...backup, state: 'failing', problem: 'storage.example refuses', warning: 'vault is slow' };
  const [plain, strict, outsider] = [
    await status('root'),
    await status('root', '--strict'),
    await status('outsider', '--strict', '--json'),
  ];
  assert.deepEqual([plain.code, strict.code, outsider.code], [0, 1, 1]);
  assert.match(strict.out, /backup to s3:\/\/vault\/app is failing: storage\.example refuses/);
  assert.match(outsider.out, /is failing/);
  assert.doesNotMatch(outsider.out + outsider.err, /vault|storage\.example/);
});

test("status and /cluster/status show a member's release", async (t) => {
  const { address } = await runEtcd(t);

  const response = await fetch(`http://${address}/cluster/status`);
  assert.equal(((await response.json()) as { release: string }).release, QUORATE_VERSION);
  const [header, row] = (await quorate(['status', '-e', address])).out.split('\n').map((line) => line.split(/ +/));
  assert.deepEqual([header?.at(-1), row?.at(-1)], ['RELEASE', QUORATE_VERSION]);
  const { members } = JSON.parse((await quorate(['status', '--json', '-e', address])).out);
  assert.equal(members[0].release, QUORATE_VERSION);
});

test('status --strict fails for a follower that stores nothing', async (t) => {
  const alone = openStandalone();
  t.after(() => alone.close());
  let more = {};
  const cluster = { ...alone.cluster, status: () => ({ ...alone.cluster.status(), ...more }) };
  const { address } = await runEtcd(t, { cluster });
  const rows = [
    [{ stuckFollowers: ['b'] }, 1, /b responds, but stores no writes: .* Check the MTU/],
    [{ diskHang: { operation: 'sync', milliseconds: 31_000 } }, 1, /is stalled: a sync began 31 s ago/],
    [{ commitStall: { waitedMs: 9_000, lacking: [], hasLostConnection: false } }, 1, /not stored at a majority/],
  ] as const;

  for (const [fields, expected, remark] of rows) {
    more = fields;
    const { code, out } = await quorate(['status', '--strict', '-e', address]);
    assert.match(out, remark);
    assert.equal(code, expected);
  }
});
