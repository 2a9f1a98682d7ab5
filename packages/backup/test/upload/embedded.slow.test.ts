/** Tests the option `backup` of real members, with a directory as the bucket. */

import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { type MemberStore, open, restore } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import type { BackupOptions } from '../../src/common/options.js';
import { openArchive } from '../../src/open.js';
import { readTimelines } from '../../src/read/catalog.js';
import { restored } from './support.js';

/** The time for the last upload, which is generous because the machine may be busy. */
const CLOSE = { timeoutMs: 60_000 };
const QUIET = { event: () => {} };

function setUp(t: TestContext): { readonly root: string; readonly backup: BackupOptions } {
  const root = mkdtempSync(join(tmpdir(), 'quorate-upload-'));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'bucket'));
  const keyFile = join(root, 'key');
  writeFileSync(keyFile, 'ab'.repeat(32));
  return { root, backup: { url: pathToFileURL(join(root, 'bucket')).href, keyFile } };
}

/** Opens a member, writes a key and closes the member at once. */
async function write(dir: string, backup: BackupOptions, key: string): Promise<MemberStore> {
  const member = await open({ dir, backup, trace: QUIET });
  await member.kv.put(key, 'value');
  await member.close(CLOSE);
  return member;
}

async function keysIn(backup: BackupOptions, timeline?: string): Promise<string> {
  const { store } = await restored(await openArchive(backup), { kind: 'latest' }, { timeline });
  return ['a', 'b', 'c', 'd'].filter((key) => store.get(key) !== undefined).join('');
}

test('both a new store and a restored store upload a write made just before close()', async (t) => {
  const { root, backup } = setUp(t);
  await write(join(root, 'old'), backup, 'a');
  assert.equal(await keysIn(backup), 'a');
  const old = await open({ dir: join(root, 'old'), backup });
  const snapshot = old.executor.snapshot();
  const pieces = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece);
  await old.kv.put('b', 'value');
  await old.close(CLOSE);
  assert.equal(await keysIn(backup), 'ab');

  await restore({ dir: join(root, 'new'), source: Buffer.concat(pieces), requireDigest: false });
  const { timeline } = (await write(join(root, 'new'), backup, 'c')).cluster.status().backup ?? {};
  const records = await readTimelines(await openArchive(backup));
  assert.equal(records.find(({ id }) => id === timeline)?.parent?.timeline, old.cluster.status().backup?.timeline);
  assert.equal(await keysIn(backup), 'ac');
});

test('close() takes an overdue full backup', async (t) => {
  const { root, backup } = setUp(t);
  const first = await write(join(root, 'data'), backup, 'a');
  writeFileSync(join(root, 'key'), `${'cd'.repeat(32)}\n${'ab'.repeat(32)}`);
  const second = await write(join(root, 'data'), backup, 'b');

  assert.notEqual(second.cluster.status().backup?.lastFullMs, first.cluster.status().backup?.lastFullMs);
  assert.equal(await keysIn(backup), 'ab');
});

test('an outdated copy of a data directory that has started without its bucket uploads to a new timeline', async (t) => {
  const { root, backup } = setUp(t);
  await write(join(root, 'original'), backup, 'a');
  cpSync(join(root, 'original'), join(root, 'copy'), { recursive: true });
  const original = await write(join(root, 'original'), backup, 'b');
  rmSync(join(root, 'copy', 'last-start'));
  renameSync(join(root, 'bucket'), join(root, 'unmounted'));
  const copy = await open({ dir: join(root, 'copy'), backup, trace: QUIET });
  renameSync(join(root, 'unmounted'), join(root, 'bucket'));
  await copy.kv.put('c', 'value');
  await copy.close(CLOSE);
  await assert.rejects(keysIn(backup), { kind: 'ambiguous' });
  assert.equal(await keysIn(backup, copy.cluster.status().backup?.timeline), 'ac');
  assert.equal(await keysIn(backup, original.cluster.status().backup?.timeline), 'ab');
});

test('an unwritable bucket causes a warning and does not make close() hang', async (t) => {
  const { root, backup } = setUp(t);
  await (await open({ dir: join(root, 'data') })).close();
  rmSync(join(root, 'bucket'), { recursive: true });
  writeFileSync(join(root, 'bucket'), 'a file in the place of the directory');
  // Other test files share this process, and may cause warnings too.
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on('warning', note);
  t.after(() => void process.off('warning', note));
  const member = await open({ dir: join(root, 'data'), backup });
  await member.kv.put('a', 'value');
  await waitUntil(() => warnings.some((text) => text.startsWith(`backup to ${backup.url}: `)), 'a warning');
  assert.equal(member.cluster.status().backup?.state, 'failing');
  await member.close({ timeoutMs: 100 });
});

test('invalid backup options make open() fail with a reason that reveals no secrets', async (t) => {
  const { root, backup } = setUp(t);
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [{ url: 's3://user:secret@bucket' }, /backup\.url must be s3:\/\/bucket\/prefix or file:\/\/\/directory$/],
    [{ url: 's3://bucket' }, /backup\.keyFile must be the path of a key file, or 'none'/],
    [{ url: backup.url }, /backup\.keyFile must be the path of a key file, or 'none'/],
    [{ ...backup, keepMs: 1 }, /backup\.keepMs is 1; expected/],
    [{ ...backup, keyFile: join(root, 'none.key') }, /backup: .*none\.key/],
    [{ ...backup, s3: { secretAccessKey: 'a secret' } }, /secretAccessKey must be a string without spaces$/],
  ];
  for (const [given, message] of cases) {
    await assert.rejects(open({ dir: join(root, 'data'), backup: given as BackupOptions }), {
      code: 'invalid-argument',
      message,
    });
  }
});

test('an early snapshot comes although writes follow each other faster than the periodic record', async (t) => {
  const { root, backup } = setUp(t);
  await using member = await open({ dir: join(root, 'data'), backup, trace: QUIET });
  await member.kv.put('first', 'value');
  await waitUntil(() => (member.cluster.status().backup?.uploadedIndex ?? 0) > 0);
  for (let round = 0; round < 24; round += 1) await member.kv.put('work', Buffer.alloc(2 ** 20, round));
  await member.kv.compact((await member.kv.delete('work')).revision);

  for (let writes = 0; member.cluster.status().snapshotIndex < 24; writes += 1) {
    assert.ok(writes < 20, 'no early snapshot was taken');
    await member.kv.put('heartbeat', String(writes));
    await sleep(700);
  }
});
