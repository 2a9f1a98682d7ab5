/**
 * Tests `quorate snapshot` with real members: saves a snapshot of a live cluster, verifies it, and restores it on three
 * members.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import type { EtcdServers } from '@quorate/testkit';
import { WITHOUT_LINKS, WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { storeOf } from '@quorate/testkit/common/store-of';
import { skipWithout } from '@quorate/testkit/common/tools';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import type { CliResult } from '@quorate/testkit/servers/command-line';
import { type Mode, PROCESS_MODES } from '@quorate/testkit/servers/modes';

const QUORATE = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

for (const mode of PROCESS_MODES) describe(`quorate snapshot (${mode.name})`, () => suite(mode));

function suite(mode: Mode): void {
  const quorate = (...argv: readonly string[]): Promise<CliResult> => mode.quorate(argv);
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-snapshot-'));
  const backup = path.join(folder, 'backup.db');
  let servers: EtcdServers;
  let client: Client;

  before(async () => {
    servers = await mode.startServers();
    client = new Client(mode.clientOptions(servers.endpoints));
    for (let index = 0; index < 50; index += 1) await storeOf(client).kv.put(`k${index % 40}`, `v${index}`);
    const lease = await storeOf(client).leases.grant(600, { keepAlive: false });
    await storeOf(client).kv.put('leased', 'x', { lease: lease.id });
    const saved = await quorate('snapshot', 'save', backup, '-e', servers.endpoints[0] as string);
    assert.deepEqual([saved.code, saved.err], [0, '']);
  });

  after(async () => {
    await client.close();
    await servers.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  test('snapshot save writes a checksummed file that snapshot status can summarize', async () => {
    const bytes = readFileSync(backup);
    assert.deepEqual(bytes.subarray(-32), createHash('sha256').update(bytes.subarray(0, -32)).digest());
    assert.equal((bytes.length - 32) % 512, 0);
    const { code, out } = await quorate('snapshot', 'status', backup, '--json');
    assert.equal(code, 0);
    const summary = JSON.parse(out) as Record<string, unknown>;
    const { clusterId, memberId, revision } = await client.maintenance.status();
    assert.equal(summary['revision'], revision);
    assert.deepEqual([summary['keys'], summary['leases'], summary['hasDigest']], [41, 1, true]);
    assert.deepEqual([summary['clusterId'], summary['memberId']], [Number(clusterId), Number(memberId)]);
    assert.equal(summary['hash'], (await client.maintenance.hash()).hash);
    assert.match((await quorate('snapshot', 'status', backup)).out, /^revision +52\n/m);
  });

  test('snapshot save replaces an existing file only with --overwrite', async () => {
    const endpoint = servers.endpoints[0] as string;
    const again = await quorate('snapshot', 'save', backup, '-e', endpoint);
    assert.equal(again.code, 1);
    assert.match(again.err, /already exists; use --overwrite/);
    assert.equal((await quorate('snapshot', 'save', backup, '-e', endpoint, '--overwrite')).code, 0);
    assert.deepEqual(
      readdirSync(folder).filter((name) => name.includes('part')),
      [],
    );
  });

  test('snapshot save requires a file path in an existing directory', async () => {
    const endpoint = servers.endpoints[0] as string;
    const missing = path.join(folder, 'missing');
    for (const [file, expected] of [
      [path.join(missing, 'x.db'), `cannot save the backup in ${missing}: ENOENT`],
      [path.join(backup, 'x.db'), `cannot save the backup: ${backup} is not a directory`],
      [folder, `"${folder}" is a directory: specify a file name`],
      [`${missing}/`, `"${missing}/" is a directory: specify a file name`],
      ['', '"" is a directory: specify a file name'],
    ] as const) {
      for (const flags of [[], ['--overwrite']]) {
        const { code, err } = await quorate('snapshot', 'save', file, '-e', endpoint, ...flags);
        assert.equal(code, 1, err);
        assert.ok(err.startsWith(`quorate: ${expected}`), err);
      }
    }
    assert.equal(existsSync(missing), false);
  });

  test('snapshot save fails without waiting for the full timeout when no member responds', {
    skip: mode.login !== 'none' && 'the wait is the same in every mode',
  }, async () => {
    const { code, err } = await quorate('snapshot', 'save', path.join(folder, 'none.db'), '-e', '127.0.0.1:1');
    assert.equal(code, 4, err);
    assert.match(err, /127\.0\.0\.1:1/);
    assert.ok(!existsSync(path.join(folder, 'none.db')));
  });

  test('truncated, corrupted and unrelated files are each rejected with a specific error', async () => {
    const bytes = readFileSync(backup);
    const file = path.join(folder, 'bad.db');
    const status = async (content: Uint8Array): Promise<string> => {
      writeFileSync(file, content);
      const { code, err } = await quorate('snapshot', 'status', file);
      assert.equal(code, 1);
      assert.ok(err.includes(file));
      const restored = await quorate('snapshot', 'restore', file, '--data-dir', path.join(folder, 'never'));
      assert.deepEqual([restored.code, restored.err], [1, err]);
      return err;
    };
    assert.match(await status(bytes.subarray(0, bytes.length / 2)), /unexpected end of stream|checksum/);
    assert.match(await status(bytes.subarray(0, -1)), /not a SHA-256|does not match/);
    assert.match(await status(bytes.subarray(0, -32)), /not a SHA-256|missing|does not match/);
    const altered = Buffer.from(bytes);
    altered[bytes.length - 100] = (altered[bytes.length - 100] ?? 0) ^ 1;
    assert.match(await status(altered), /SHA-256|checksum/);
    assert.match(await status(Buffer.from('something else altogether, which is no backup')), /not a snapshot file/);
    assert.match(await status(gzipSync(readFileSync(backup))), /is compressed with gzip: unpack it first/);
    assert.match(await status(Buffer.from(`${'backup.db'.padEnd(257, '\0')}ustar\0`)), /not a snapshot file/);
    assert.match(await status(new Uint8Array(0)), /unexpected end of stream/);
    assert.match((await quorate('snapshot', 'status', path.join(folder, 'nowhere'))).err, /no such file/);
    assert.equal(existsSync(path.join(folder, 'never')), false);
  });

  test('a snapshot saved by etcdctl is accepted', { skip: skipWithout('etcdctl') }, async () => {
    const file = path.join(folder, 'etcdctl.db');
    const login =
      mode.login === 'none' ? [] : ['--cacert', mode.env['QUORATE_CACERT'] ?? '', '--user', `root:${PASSWORD}`];
    await promisify(execFile)(
      'etcdctl',
      [...login, '--endpoints', servers.endpoints[0] as string, 'snapshot', 'save', file],
      {
        env: { ...process.env, ETCDCTL_API: '3' },
      },
    );
    const { code, out } = await quorate('snapshot', 'status', file, '--json');
    assert.equal(code, 0);
    assert.equal((JSON.parse(out) as { readonly keys: number }).keys, 41);
  });

  const save = (...argv: readonly string[]): Promise<{ stdout: Buffer; stderr: Buffer }> =>
    promisify(execFile)(
      process.execPath,
      [QUORATE, 'snapshot', 'save', ...argv, '-e', servers.endpoints[0] as string],
      {
        encoding: 'buffer',
        env: mode.env,
      },
    );

  test('snapshot save writes the backup to stdout when the path is "-" or /dev/stdout', async () => {
    const names = process.platform === 'win32' ? ['-'] : ['-', '/dev/stdout'];
    for (const name of names) {
      const { stdout, stderr } = await save(name);
      writeFileSync(path.join(folder, 'piped.db'), stdout);
      assert.match(stderr.toString(), /^saved (?:-|\/dev\/stdout)\nrevision +\d+\n/);
      const { code, out } = await quorate('snapshot', 'status', path.join(folder, 'piped.db'), '--json');
      assert.equal(code, 0);
      assert.equal((JSON.parse(out) as { readonly keys: number }).keys, 41);
    }
  });

  test('snapshot save writes to a named pipe without replacing the pipe', { skip: WITHOUT_SOCKET_FILES }, async () => {
    const pipe = path.join(folder, 'pipe');
    await promisify(execFile)('mkfifo', [pipe]);
    const [{ stdout }] = await Promise.all([
      promisify(execFile)('cat', [pipe], { encoding: 'buffer' }),
      save(pipe, '--overwrite'),
    ]);
    assert.ok(statSync(pipe, { bigint: true }).isFIFO());
    assert.deepEqual(stdout.subarray(-32), createHash('sha256').update(stdout.subarray(0, -32)).digest());
    const refused = await quorate('snapshot', 'status', pipe);
    assert.deepEqual([refused.code, refused.out], [1, '']);
    assert.match(refused.err, /pipe is not a regular file: save the backup to a file first/);
  });

  test("snapshot save writes to a symlink's target and keeps the symlink", {
    skip: WITHOUT_LINKS,
  }, async () => {
    const link = path.join(folder, 'latest.db');
    const file = path.join(folder, 'first.db');
    writeFileSync(file, 'old');
    symlinkSync(file, link);
    assert.equal((await quorate('snapshot', 'save', link, '-e', servers.endpoints[0] as string)).code, 1);
    await save(link, '--overwrite');
    assert.ok(lstatSync(link).isSymbolicLink());
    assert.equal((await quorate('snapshot', 'status', file)).code, 0);
  });

  test('three members restored from the same file form a new cluster with a bumped revision', async () => {
    const before = await client.maintenance.status();
    const restored = await mode.startServers({
      members: 3,
      prepare: async (name, dir, list) => {
        const flags = ['--name', name, '--initial-cluster', list, '--bump-revision', '1000', '--mark-compacted'];
        const { code, err } = await quorate('snapshot', 'restore', backup, '--data-dir', dir, ...flags);
        assert.deepEqual([code, err], [0, '']);
      },
    });
    const reader = new Client(mode.clientOptions(restored.endpoints));
    try {
      for (const endpoint of restored.endpoints) {
        const { count } = await reader.call(
          SERVICES['etcdserverpb.KV'].Range,
          { key: Buffer.of(0), rangeEnd: Buffer.of(0) },
          { endpoint },
        );
        assert.equal(count, 41);
      }
      assert.equal((await storeOf(reader).kv.get('k3'))?.value.toString(), 'v43');
      const { revision } = await storeOf(reader).kv.put('after', 'the restore');
      assert.ok(revision > before.revision + 1000);
      const { clusterId, members } = await reader.cluster.members();
      assert.notEqual(clusterId, before.clusterId);
      assert.deepEqual(members.map(({ name }) => name).toSorted(), ['m0', 'm1', 'm2']);
      await assert.rejects(storeOf(reader).kv.get('k3', { revision: before.revision }), { etcdName: 'Compacted' });
      const [lease] = await storeOf(reader).leases.list();
      const { remainingSeconds, keys } = await storeOf(reader).leases.timeToLive(lease as bigint, { keys: true });
      assert.ok(remainingSeconds > 500 && remainingSeconds <= 600);
      assert.deepEqual(keys.map(String), ['leased']);
    } finally {
      await reader.close();
      await restored.stop();
    }
  });

  test('snapshot restore rejects non-empty directories and conflicting flags', async () => {
    const dir = path.join(folder, 'single');
    const one = await quorate('snapshot', 'restore', backup, '--data-dir', dir);
    assert.match(one.out, /member default \([0-9a-f]+\) of 1 in the new cluster/);
    assert.match((await quorate('snapshot', 'restore', backup, '--data-dir', dir)).err, /directory is not empty/);
    const other = path.join(folder, 'other');
    mkdirSync(path.join(other, 'lost+found'), { recursive: true });
    writeFileSync(path.join(other, 'notes.txt'), '');
    const refused = await quorate('snapshot', 'restore', backup, '--data-dir', other);
    assert.equal(refused.code, 1);
    assert.ok(refused.err.includes(`${other} contains notes.txt; a restore requires an empty directory`), refused.err);
    assert.deepEqual(readdirSync(other), ['lost+found', 'notes.txt']);
    rmSync(path.join(other, 'notes.txt'));
    // A directory that holds only lost+found, like the root of a file system, must be accepted as empty.
    assert.equal((await quorate('snapshot', 'restore', backup, '--data-dir', other)).code, 0);
    const refusals: readonly (readonly [RegExp, ...string[]])[] = [
      [/must be used together/, '--bump-revision', '5'],
      [/must be used together/, '--mark-compacted'],
      [/does not include member "x"/, '--name', 'x', '--initial-cluster', 'y=http://localhost:1'],
      [/not of the form/, '--initial-cluster', 'nonsense'],
      [
        /has http:\/\/localhost:1 for/,
        '--name',
        'x',
        '--initial-cluster',
        'x=http://localhost:1',
        '--initial-advertise-peer-urls',
        'http://localhost:2',
      ],
      [/non-negative integer/, '--bump-revision', '-1'],
    ];
    for (const [expected, ...flags] of refusals) {
      const { code, err } = await quorate(
        'snapshot',
        'restore',
        backup,
        '--data-dir',
        path.join(folder, 'x'),
        ...flags,
      );
      assert.equal(code, 2, err);
      assert.match(err, expected);
    }
  });
}
