/** Tests saveSnapshot() of an embedded store. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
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

const OVERWRITE = { overwrite: true };
const AFTER_LINK = /has \.\. after a symbolic link, so it may mean .*backups.data or .*backups.releases.data:/;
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

test('with `overwrite`, a snapshot replaces the earlier file with a complete backup that only its owner can read', async (t) => {
  const { folder, file, start } = setUp(t);
  for (const store of [await start('a'), openStandalone()]) {
    writeFileSync(file, 'earlier');
    for (const key of ['a', 'b', 'c']) await store.kv.put(key, randomBytes(500_000));

    const summary = await store.saveSnapshot(file, OVERWRITE);
    await store.close();

    assert.deepEqual([summary.keys, summary.hasDigest], [3, true]);
    assert.deepEqual(await inspectSnapshot(readFileSync(file)), summary);
    if (process.platform !== 'win32') assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.deepEqual(readdirSync(folder), ['saved.db']);
  }
});

test('an existing file is refused, also one that appears during the save', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  const snapshot = store.executor.snapshot.bind(store.executor);
  t.mock.method(store.executor, 'snapshot', () => {
    writeFileSync(file, 'the only good backup');
    return snapshot();
  });

  for (const options of [undefined, { overwrite: false }]) {
    await assert.rejects(store.saveSnapshot(file, options), { kind: 'invalid', message: /exists.*overwrite: true/ });
    assert.deepEqual([readdirSync(folder), readFileSync(file, 'utf8')], [['saved.db'], 'the only good backup']);
  }
});

test('a snapshot fills an empty file, such as mktemp creates', async (t) => {
  const { file, start } = setUp(t);
  writeFileSync(file, '');

  const { bytes } = await (await start('a')).saveSnapshot(file);
  assert.equal(readFileSync(file).length, bytes);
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
  await assert.rejects(restore({ source, dir: `${folder}/current/../data`, name: 'a' }), AFTER_LINK);
  await assert.rejects(open({ dir: `${folder}/current/../data` }), AFTER_LINK);
  assert.equal(identity(), before);
  assert.deepEqual(readdirSync(path.join(folder, 'releases')).toSorted(), ['7', 'saved.db']);
  await assert.rejects(restore({ source, dir: `${folder}/current/missing/../../data`, name: 'a' }), AFTER_LINK);
  assert.equal(identity(), before);

  // Both readings of this path name one directory.
  mkdirSync(path.join(folder, 'releases', '7', 'src'));
  await (await open({ dir: `${folder}/current/src/../data` })).close();
  assert.ok(readdirSync(path.join(folder, 'releases', '7', 'data')).includes('identity.json'));
});

test('a file that cannot be read is not replaced', { skip: process.platform === 'win32' }, async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  // A link to itself is unreadable even for root.
  symlinkSync(file, file);

  await assert.rejects(store.saveSnapshot(file, OVERWRITE), { code: 'disk', message: /ELOOP/ });
  assert.deepEqual([readdirSync(folder), readlinkSync(file)], [['saved.db'], file]);
});

test('simultaneous saves to one file all succeed', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  await store.kv.put('a', randomBytes(1_000_000));

  await Promise.all([1, 2, 3].map(() => store.saveSnapshot(file, OVERWRITE)));
  assert.equal((await inspectSnapshot(readFileSync(file))).keys, 1);
  assert.deepEqual(readdirSync(folder), ['saved.db']);
});

test('the later of two overlapping saves stays in the file, and close() waits for it', async (t) => {
  const { folder, file, start } = setUp(t);
  const store = await start('a');
  for (let key = 0; key < 10; key += 1) await store.kv.put(String(key), randomBytes(1_000_000));
  const snapshots = t.mock.method(store.executor, 'snapshot');

  const earlier = store.saveSnapshot(file);
  await store.kv.compact((await store.kv.deleteRange({ from: '1' })).revision);
  const later = store.saveSnapshot(file, OVERWRITE);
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
  await assert.rejects(store.saveSnapshot(file, { force: true } as never), /force/);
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

  for (const store of stores) {
    await assert.rejects(store.saveSnapshot(file, OVERWRITE), { name: /^(Quorate|Store)Error$/ });
  }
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

    const error = await store.saveSnapshot('backups/saved.db', { overwrite: true }).catch((thrown) => thrown);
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
