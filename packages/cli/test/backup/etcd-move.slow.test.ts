/** Moves real etcds to Quorate and back, with etcd's own tools. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import type { ClientStore } from '@quorate/client';
import { Client, op } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { EtcdServers, QUORATE_ETCD, STEADY_FLAGS, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { newEtcdTool } from '@quorate/testkit/common/new-etcd';
import { storeOf } from '@quorate/testkit/common/store-of';
import { shortLived } from '@quorate/testkit/processes/programs';
import { quorate } from '@quorate/testkit/servers/command-line';

const { Range } = SERVICES['etcdserverpb.KV'];
const { Watch } = SERVICES['etcdserverpb.Watch'];
const EVERY_KEY = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
const PASSWORDS = { root: 'pässword of root', anna: 'a', bert: 'set at Quorate' };

/** The programs of one release of etcd. `etcdutl` is etcdctl in 3.4. */
interface Release {
  readonly etcd: string;
  readonly etcdctl: string;
  readonly etcdutl: string;
}

const OLD: Release = { etcd: 'etcd', etcdctl: 'etcdctl', etcdutl: 'etcdctl' };

function newRelease(t: TestContext): Release | undefined {
  const [etcd, etcdctl, etcdutl] = (['etcd', 'etcdctl', 'etcdutl'] as const).map((name) => newEtcdTool(t, name));
  return etcd && etcdctl && etcdutl ? { etcd, etcdctl, etcdutl } : undefined;
}

async function run(program: string, ...argv: string[]): Promise<string> {
  return (await promisify(execFile)(program, argv, { env: { ...process.env, ETCDCTL_API: '3' } })).stdout;
}

async function succeeds(...argv: string[]): Promise<string> {
  const { code, out, err } = await quorate(argv);
  assert.deepEqual([code, err], [0, '']);
  return out;
}

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-move-'));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Starts one member. `restore` gets the flags that etcdutl and `quorate snapshot restore` share. */
async function start(
  t: TestContext,
  command: readonly string[],
  restore?: (flags: string[]) => Promise<unknown>,
  flags: Record<string, string> = {},
): Promise<EtcdServers> {
  // etcd waits for an election at its start. Quorate does not, and its leader resigns if one sync outlasts the election
  // timeout.
  const timing = command === QUORATE_ETCD ? STEADY_FLAGS : { 'heartbeat-interval': '20', 'election-timeout': '200' };
  const servers = await EtcdServers.start({
    command,
    flags: { 'bcrypt-cost': '4', ...timing, ...flags },
    prepare: async (name, dir, list) => {
      const peer = list.slice(name.length + 1);
      await restore?.([
        '--name',
        name,
        '--data-dir',
        dir,
        '--initial-cluster',
        list,
        '--initial-advertise-peer-urls',
        peer,
      ]);
    },
  });
  t.after(() => servers.stop());
  return servers;
}

async function as<T>(
  { endpoints }: EtcdServers,
  user: keyof typeof PASSWORDS | '',
  use: (store: ClientStore) => Promise<T>,
): Promise<T> {
  const client = new Client({ endpoints, ...(user && { auth: { user, password: PASSWORDS[user] } }) });
  try {
    return await use(storeOf(client));
  } finally {
    await client.close();
  }
}

const COMPACTED = 30;

async function fill({ kv, leases, client: { auth } }: ClientStore): Promise<void> {
  const [kept, revoked] = [
    await leases.grant(900, { keepAlive: false }),
    await leases.grant(800, { keepAlive: false }),
  ];
  for (let round = 0; round < 60; round++) {
    const key = `app/${round % 7}`;
    if (round % 9 === 5) await kv.deleteRange({ prefix: 'app/' });
    else if (round % 4 === 0) {
      await kv
        .txn()
        .do(op.put(`z/${round}`, ''), op.put(key, `${round}`), op.delete(`z/${round - 8}`))
        .commit();
    } else await kv.put(key, `${round}`, round % 5 === 0 ? { lease: (round < 50 ? revoked : kept).id } : {});
  }
  for (const filling of 'ab') await kv.put(Buffer.of(0xff, 0, 1), filling.repeat(1_000_000));
  await kv.put('leased', 'x', { lease: kept.id });
  await leases.revoke(revoked.id);
  await kv.compact(COMPACTED);
  for (const user of ['root', 'anna'] as const) await auth.addUser(user, PASSWORDS[user]);
  await auth.addUser('robot');
  for (const role of ['root', 'app']) await auth.addRole(role);
  await auth.grantPermission('app', 'read', { prefix: 'app/' });
  await auth.grantPermission('app', 'readwrite', { key: 'leased' });
  await auth.grantRole('root', 'root');
  await auth.grantRole('anna', 'app');
  await auth.enable();
}

/**
 * Returns all that a client can see: the keys at several revisions, every event since the compaction, the leases and
 * the users.
 */
function viewOf(servers: EtcdServers): Promise<unknown> {
  return as(servers, 'root', async ({ client }) => {
    const last = (await client.call(Range, EVERY_KEY)).header?.revision ?? 0;
    const past = [];
    for (const revision of [COMPACTED, 45, last - 1, last]) {
      past.push((await client.call(Range, { ...EVERY_KEY, revision })).kvs);
    }
    await assert.rejects(client.call(Range, { ...EVERY_KEY, revision: COMPACTED - 1 }), /compacted/);
    const events = [];
    const stream = await client.stream(Watch);
    await stream.send({ createRequest: { ...EVERY_KEY, startRevision: COMPACTED + 1 } });
    for await (const response of stream) {
      events.push(...response.events);
      if (events.at(-1)?.kv?.modRevision === last) break;
    }
    const leases = [];
    for (const id of (await storeOf(client).leases.list()).toSorted((one, other) => Number(one - other))) {
      const { grantedSeconds, keys } = await storeOf(client).leases.timeToLive(id, { keys: true });
      leases.push({ id, grantedSeconds, keys: keys.map(String).toSorted() });
    }
    const users = [
      await client.auth.users(),
      await client.auth.rolesOf('anna'),
      await client.auth.permissionsOf('app'),
    ];
    await as(servers, 'anna', async ({ kv }) => {
      await kv.get('app/1');
      await assert.rejects(kv.get('z/4'), /permission denied/);
    });
    await as(servers, '', ({ kv }) => assert.rejects(kv.get('app/1'), /user name is empty/));
    return { last, past, events, leases, users };
  });
}

async function save({ etcdctl }: Release, { endpoints }: EtcdServers, file: string): Promise<string> {
  // By default, etcdctl gives the connection and the login two seconds.
  const flags = [`--endpoints=${endpoints[0]}`, `--user=root:${PASSWORDS.root}`, '--dial-timeout=30s'];
  await run(etcdctl, ...flags, 'snapshot', 'save', file);
  return file;
}

async function thereAndBack(t: TestContext, release: Release): Promise<void> {
  const folder = folderOf(t);
  const first = await start(t, [release.etcd]);
  await as(first, '', fill);
  const atEtcd = await viewOf(first);
  const there = await save(release, first, path.join(folder, 'there.db'));
  const { dataDirectory } = first.member(0);
  if (process.platform === 'linux') {
    assert.match((await quorate(['snapshot', 'status', dataDirectory])).err, /is in use by process \d+: stop etcd/);
  }
  await first.member(0).kill('SIGTERM');
  const hashOf = async (file: string): Promise<unknown> =>
    JSON.parse(await succeeds('snapshot', 'status', file, '-w', 'json')).hash;
  assert.equal(await hashOf(dataDirectory), await hashOf(there));

  const second = await start(t, QUORATE_ETCD, (flags) => succeeds('snapshot', 'restore', there, ...flags));
  assert.deepEqual(await viewOf(second), atEtcd);
  await as(second, 'root', async ({ kv, client: { auth } }) => {
    await kv.txn().do(op.put('b', '1'), op.put('a', '2')).commit();
    await auth.addUser('bert', PASSWORDS.bert);
    await auth.grantRole('bert', 'app');
  });
  const atQuorate = await viewOf(second);
  const back = await save(release, second, path.join(folder, 'back.db'));
  await run(release.etcdutl, 'snapshot', 'status', back);
  const own = path.join(folder, 'own.db');
  await succeeds('snapshot', 'save', own, '-e', `${second.endpoints[0]}`, '--user', `root:${PASSWORDS.root}`);
  assert.match(readFileSync(own, 'latin1'), /^QUORSNP/);
  assert.equal(await hashOf(back), await hashOf(own));
  const converted = path.join(folder, 'converted.db');
  assert.match(await succeeds('snapshot', 'convert', own, converted), /every lease restarts with its full TTL/);
  const statusOf = async (file: string): Promise<unknown> =>
    JSON.parse(await run(release.etcdutl, 'snapshot', 'status', '-w', 'json', file)).hash;
  assert.equal(await statusOf(converted), await statusOf(back));

  const third = await start(t, [release.etcd], (flags) => run(release.etcdutl, 'snapshot', 'restore', back, ...flags));
  assert.deepEqual(await viewOf(third), atQuorate);
  await as(third, 'bert', ({ kv }) => kv.get('leased'));
  // etcd must also be able to change the trees that Quorate has written.
  const revision = await as(third, 'root', async ({ kv, client }) => {
    await kv.deleteRange({ prefix: 'z/' });
    const last = (await kv.put('at etcd', 'again')).revision;
    await client.call(SERVICES['etcdserverpb.KV'].Compact, { revision: last, physical: true });
    return last;
  });
  const again = JSON.parse(
    await succeeds('snapshot', 'status', await save(release, third, path.join(folder, 'again.db')), '--json'),
  );
  assert.deepEqual([again.format, again.revision, again.compactRevision], ['etcd', revision, revision]);
}

describe('migrating from etcd with snapshots', { skip: skipWithoutEtcd() }, () => {
  it('data survives a move from etcd 3.4 to Quorate and back', (t) => thereAndBack(t, OLD));

  it('data survives a move from etcd 3.7 to Quorate and back', async (t) => {
    const release = newRelease(t);
    if (release !== undefined) await thereAndBack(t, release);
  });

  it('an etcd data directory is accepted only if its database has caught up with its log', async (t) => {
    const servers = await start(t, ['etcd'], undefined, { 'backend-batch-interval': '1h' });
    const member = servers.member(0);
    const status = (): ReturnType<typeof quorate> => quorate(['snapshot', 'status', member.dataDirectory, '--json']);
    await as(servers, '', async ({ kv }) => kv.put('acknowledged', '1'));
    await member.kill('SIGKILL');
    for (const source of [member.dataDirectory, path.join(member.dataDirectory, 'member', 'snap', 'db')]) {
      const { code, err } = await quorate([
        'snapshot',
        'restore',
        source,
        '--skip-hash-check',
        '--data-dir',
        path.join(servers.folder, 'new'),
      ]);
      assert.equal(code, 1);
      assert.match(err, /etcd's log is ahead of its database .*: start etcd on this directory again/);
    }
    member.start();
    // etcd 3.4 does not record the index of these requests in its database.
    await as(servers, '', async ({ leases }) => {
      await waitUntil(() => leases.grant(600, { keepAlive: false }).then(Boolean), 'etcd is back');
      await leases.revoke((await leases.grant(600, { keepAlive: false })).id);
    });
    await member.kill('SIGTERM');
    const { keys, leases } = JSON.parse((await status()).out);
    assert.deepEqual([keys, leases > 0], [1, true]);
    const log = path.join(member.dataDirectory, 'member', 'wal');
    const file = path.join(log, readdirSync(log).find((name) => name.endsWith('.wal')) ?? '');
    const bytes = readFileSync(file).subarray(0, 65_536);
    (bytes[bytes.indexOf('acknowledged')] as number) ^= 1;
    writeFileSync(file, bytes);
    assert.match((await status()).err, /\.wal is torn or damaged at byte \d+ \(record checksum mismatch\)/);
    rmSync(log, { recursive: true });
    assert.match((await status()).err, /etcd's log was not found in /);
  });
});

it('setting an empty password locks the user out, as in etcd 3.7', async (t) => {
  const servers = await start(t, QUORATE_ETCD);
  const { UserAdd, UserChangePassword, Authenticate } = SERVICES['etcdserverpb.Auth'];
  await as(servers, '', async ({ client }) => {
    for (const user of ['root', 'anna'] as const) await client.auth.addUser(user, PASSWORDS[user]);
    await client.auth.grantRole('root', 'root');
    await assert.rejects(client.call(UserAdd, { name: 'bert', hashedPassword: 'JDJh' }), /send "password"/);
    await assert.rejects(client.call(UserChangePassword, { name: 'root', hashedPassword: 'JDJh' }), /send "password"/);
    await client.call(UserChangePassword, { name: 'anna' });
    await client.auth.enable();
    for (const password of ['', PASSWORDS.anna]) {
      await assert.rejects(client.call(Authenticate, { name: 'anna', password }), /authentication failed/);
    }
  });
  await as(servers, 'root', async ({ client }) => {
    await client.call(UserChangePassword, { name: 'anna', password: 'new' });
    await client.call(Authenticate, { name: 'anna', password: 'new' });
  });
});

it('a backup from release 0.3.0 can be restored and converted', async (t) => {
  const folder = folderOf(t);
  const [file, converted] = [path.join(folder, 'old.db'), path.join(folder, 'converted.db')];
  writeFileSync(
    file,
    gunzipSync(
      readFileSync(
        fileURLToPath(new URL('../../../../system-tests/test/fixtures/backup-0.3.0.db.gz', import.meta.url)),
      ),
    ),
  );
  assert.match(await succeeds('snapshot', 'convert', file, converted), /need a new password, because etcd.*: root/);
  const [node = '', ...argv] = shortLived('quorate');
  const piped = await promisify(execFile)(node, [...argv, 'snapshot', 'convert', file, '-'], {
    encoding: 'buffer',
    cwd: folder,
  });
  assert.ok(piped.stdout.equals(readFileSync(converted)));
  for (const source of [file, converted]) {
    const servers = await start(t, QUORATE_ETCD, (flags) =>
      succeeds('snapshot', 'restore', source, ...flags, '--bump-revision=0'),
    );
    await as(servers, 'root', async ({ kv, leases }) => {
      assert.deepEqual(
        [String((await kv.get('a'))?.value), String((await kv.get('a', { revision: 2 }))?.value)],
        ['2', '1'],
      );
      assert.deepEqual(await leases.list(), [(await kv.get('leased'))?.lease]);
    });
  }
});
