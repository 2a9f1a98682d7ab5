/** Tests saveSnapshot() of an embedded store. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '@quorate/testkit';
import { WITHOUT_LINKS } from '@quorate/testkit/common/capabilities';
import { waitUntil } from '@quorate/testkit/common/waiting';
import {
  type ClusterOptions,
  inspectSnapshot,
  type MemberStore,
  open,
  openStandalone,
  restore,
} from '../../src/index.js';

const MAY_MOUNT = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0;

interface Setting {
  /** An empty directory for backups. */
  readonly folder: string;
  readonly file: string;
  readonly start: (name: string, options?: Omit<ClusterOptions, 'dir'>) => Promise<MemberStore>;
}

function setUp(t: TestContext): Setting {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-save-'));
  const folder = path.join(root, 'backups');
  mkdirSync(folder);
  const stores: MemberStore[] = [];
  t.after(async () => {
    await Promise.all(stores.map((store) => store.close({ timeoutMs: 100 })));
    rmSync(root, { recursive: true });
  });

  const start: Setting['start'] = async (name, options) => {
    const store = await open({ dir: path.join(root, name), ...options });
    stores.push(store);
    return store;
  };
  return { folder, file: path.join(folder, 'saved.db'), start };
}

test('a snapshot replaces the earlier file with a complete backup that only its owner can read', async (t) => {
  const { folder, file, start } = setUp(t);
  for (const store of [await start('a'), openStandalone()]) {
    writeFileSync(file, 'earlier');
    for (const key of ['a', 'b', 'c']) await store.kv.put(key, randomBytes(500_000));

    const summary = await store.saveSnapshot(file);
    await store.close();

    assert.deepEqual([summary.keys, summary.hasDigest], [3, true]);
    assert.deepEqual(await inspectSnapshot(readFileSync(file)), summary);
    if (process.platform !== 'win32') assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.deepEqual(readdirSync(folder), ['saved.db']);
  }
});

test('a restored store keeps the backup that it came from, and replaces only its own', async (t) => {
  const { folder, file, start } = setUp(t);
  const original = await start('a');
  await original.kv.put('order', 'paid');
  await original.saveSnapshot(file);
  const backup = readFileSync(file);

  await restore({ source: backup, dir: path.join(folder, '..', 'b'), name: 'default' });
  const restored = await start('b');
  await restored.kv.delete('order');
  await Promise.all([restored.saveSnapshot(file), restored.saveSnapshot(file)]);

  const [own, kept = '', ...others] = readdirSync(folder).toSorted();
  assert.deepEqual([own, others], ['saved.db', []]);
  assert.deepEqual(readFileSync(path.join(folder, kept)), backup);
  assert.equal((await inspectSnapshot(readFileSync(file))).keys, 0);
});

test('a store that starts empty under its old cluster id keeps the backup that is ahead of it', async (t) => {
  const { folder, file, start } = setUp(t);
  const cluster = (await freePorts(1)).map((port) => `127.0.0.1:${port}`);
  const listed = (name: string): Promise<MemberStore> => start(name, { cluster, peer: { listen: cluster[0] ?? '' } });

  for (const startEmpty of [listed, async () => openStandalone()]) {
    for (const name of readdirSync(folder)) rmSync(path.join(folder, name));
    const original = await startEmpty('a');
    for (let key = 0; key < 10; key += 1) await original.kv.put(String(key), 'paid');
    const { clusterId } = await original.saveSnapshot(file);
    await original.close();

    const empty = await startEmpty('b');
    assert.equal((await empty.saveSnapshot(file)).clusterId, clusterId);
    await empty.close();

    const files = readdirSync(folder).toSorted();
    const keysOf = async (name: string) => (await inspectSnapshot(readFileSync(path.join(folder, name)))).keys;
    assert.deepEqual(await Promise.all(files.map(keysOf)), [0, 10]);
  }
});

test("a slow save keeps no copy of another member's newer backup", async (t) => {
  const { folder, file, start } = setUp(t);
  const first = await start('a', { name: 'a', peer: { listen: '127.0.0.1:0' } });
  const join: ClusterOptions['join'] = (request) => first.cluster.join(request);
  const second = await start('b', { name: 'b', peer: { listen: '127.0.0.1:0' }, join });
  await second.ready();

  // The slow save takes its state now, and ends after the other one.
  const earlier = second.door.snapshot();
  t.mock.method(second.door, 'snapshot', () => earlier);
  await first.kv.put('later', 'write');
  await first.saveSnapshot(file);
  assert.equal((await second.saveSnapshot(file)).keys, 0);
  assert.deepEqual(readdirSync(folder), ['saved.db']);
});

test('a path with .. after a symbolic link harms no other file', { skip: WITHOUT_LINKS }, async (t) => {
  const { folder, file, start } = setUp(t);
  mkdirSync(path.join(folder, 'releases', '7'), { recursive: true });
  symlinkSync(path.join('releases', '7'), path.join(folder, 'current'));
  writeFileSync(file, 'another backup');

  await (await start('a')).saveSnapshot(`${folder}/current/../saved.db`);
  const source = readFileSync(path.join(folder, 'releases', 'saved.db'));
  assert.equal(readFileSync(file, 'utf8'), 'another backup');

  await (await start('backups/data')).close();
  const identity = (): string => readFileSync(path.join(folder, 'data', 'identity.json'), 'utf8');
  const before = identity();
  await assert.rejects(restore({ source, dir: `${folder}/current/../data`, name: 'a' }), /not empty/);
  assert.equal(identity(), before);
});

test("two stores that save to one file at once keep another cluster's backup", async (t) => {
  const { folder, file, start } = setUp(t);
  await (await start('a')).saveSnapshot(file);
  const backup = readFileSync(file);

  // The two stores have one cluster id, as the members of a cluster do.
  await restore({ source: backup, dir: path.join(folder, '..', 'b'), name: 'default' });
  cpSync(path.join(folder, '..', 'b'), path.join(folder, '..', 'c'), { recursive: true });
  const stores = [await start('b'), await start('c')];

  for (let round = 0; round < 30; round += 1) {
    for (const name of readdirSync(folder)) rmSync(path.join(folder, name));
    writeFileSync(file, backup);
    await Promise.all(stores.map((store) => store.saveSnapshot(file)));

    const kept = readdirSync(folder).filter((name) => name !== 'saved.db');
    assert.deepEqual(
      kept.map((name) => readFileSync(path.join(folder, name))),
      [backup],
    );
  }
});

test('a file that cannot be read is not replaced', { skip: process.platform === 'win32' }, async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  // A link to itself is unreadable even for root.
  symlinkSync(file, file);

  await assert.rejects(store.saveSnapshot(file), { code: 'disk', message: /ELOOP/ });
  assert.deepEqual([readdirSync(folder), readlinkSync(file)], [['saved.db'], file]);
});

test('simultaneous saves to one file all succeed', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  await store.kv.put('a', randomBytes(1_000_000));

  await Promise.all([1, 2, 3].map(() => store.saveSnapshot(file)));
  assert.equal((await inspectSnapshot(readFileSync(file))).keys, 1);
  assert.deepEqual(readdirSync(folder), ['saved.db']);
});

test('the later of two overlapping saves stays in the file, and close() waits for it', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  for (let key = 0; key < 10; key += 1) await store.kv.put(String(key), randomBytes(1_000_000));
  const snapshots = t.mock.method(store.door, 'snapshot');

  const earlier = store.saveSnapshot(file);
  await store.kv.compact((await store.kv.deleteRange({ from: '1' })).revision);
  const later = store.saveSnapshot(file);
  await earlier;
  await waitUntil(() => snapshots.mock.callCount() === 2);
  await store.close({ timeoutMs: 60_000 });

  assert.deepEqual(readdirSync(folder), ['saved.db']);
  assert.equal((await inspectSnapshot(readFileSync(file))).revision, (await later).revision);
});

test('a path that cannot hold the backup is refused', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');

  for (const wrong of ['', `${file}/`, undefined, 7]) {
    await assert.rejects(store.saveSnapshot(wrong as string), { code: 'invalid-argument', message: /a file path/ });
  }
  await assert.rejects(store.saveSnapshot(folder), { code: 'invalid-argument', message: /not a regular file/ });
  await assert.rejects(store.saveSnapshot(path.join(folder, 'missing', 'a.db')), {
    kind: 'invalid',
    message: /the directory .*missing does not exist/,
  });
  const options = [path.join(folder, 'a.db'), { overwrite: false }] as unknown as [string];
  await assert.rejects(store.saveSnapshot(...options), /takes no options/);
  assert.deepEqual(readdirSync(folder), []);
});

test('a member without a quorum, or a closed store, leaves the earlier file as it was', async (t) => {
  const { file, start } = setUp(t);
  const cluster = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const stores = await Promise.all(
    cluster.map((listen, at) => start(`member-${at}`, { cluster, peer: { listen }, requestTimeoutMs: 1_000 })),
  );
  await Promise.all(stores.map((store) => store.ready()));
  await stores[0]?.close();
  writeFileSync(file, 'earlier');

  for (const store of stores) await assert.rejects(store.saveSnapshot(file), { name: /^(Quorate|Store)Error$/ });
  assert.equal(readFileSync(file, 'utf8'), 'earlier');
});

test('a full disk leaves the earlier file as it was', { skip: !MAY_MOUNT && 'needs a mount namespace' }, (t) => {
  const { folder } = setUp(t);
  const program = `
    import { randomBytes } from 'node:crypto';
    import { readdirSync, readFileSync } from 'node:fs';
    import { open } from '${new URL('../../src/index.js', import.meta.url).href}';
    const store = await open({ dir: 'data' });
    await store.saveSnapshot('backups/saved.db');
    const earlier = readFileSync('backups/saved.db');
    for (const key of 'abcd') await store.kv.put(key, randomBytes(500_000));

    const error = await store.saveSnapshot('backups/saved.db').catch((thrown) => thrown);
    console.log(error.code, error.cause?.code, readdirSync('backups').join(), earlier.equals(readFileSync('backups/saved.db')));
    console.log((await store.saveSnapshot('elsewhere.db')).keys);
    await store.close();`;
  const script = 'mount -t tmpfs -o size=1m none backups && exec "$0" --input-type=module -e "$1"';

  const options = { cwd: path.dirname(folder), encoding: 'utf8' } as const;
  const output = execFileSync('unshare', ['-rm', 'sh', '-c', script, process.execPath, program], options);
  assert.equal(output, 'disk ENOSPC saved.db true\n4\n');
});

test('a path may lead through a missing folder and back', async (t) => {
  const { folder, start } = setUp(t);
  const store = await start('a');
  await store.saveSnapshot(`${folder}/missing/../x.db`);
  assert.deepEqual(readdirSync(folder), ['x.db']);
  await assert.rejects(store.saveSnapshot(`${folder}/missing/../gone/x.db`), /gone does not exist/);
});
