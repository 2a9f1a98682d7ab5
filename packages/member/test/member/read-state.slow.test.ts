/** Reads data directories without opening them, as `quorate --offline` does. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { noTrace } from '@quorate/io';
import { FileDisk, nodePlatform } from '@quorate/io/node';
import { encodeVersionEntry, recover } from '@quorate/replica';
import { encodeCommand } from '@quorate/state-machine';
import { waitUntil } from '@quorate/testkit';
import { VERSIONS } from '@quorate/transport/wire';
import { readIdentity } from '@quorate/wal';
import { open } from '../../src/index.js';
import { ReadOnlyDisk } from '../../src/member/start/read-only-disk.js';
import { readDirectoryState } from '../../src/starting.js';

const SEGMENT_BYTES = 256 * 1024;

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-read-'));
  t.after(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  return folder;
}

const revisionIn = (dir: string): number => readDirectoryState(dir, () => {}).state.store.revision;

/** Returns a closed directory, and the revision of its last write. */
async function written(t: TestContext): Promise<{ dir: string; revision: number }> {
  const dir = folderOf(t);
  const store = await open({ dir, segmentBytes: SEGMENT_BYTES });
  let revision = 0;
  for (let n = 0; n < 20; n += 1) ({ revision } = await store.kv.put(`key/${n}`, 'v'.repeat(2_000)));
  await store.close();
  return { dir, revision };
}

/** Appends an entry to the log, without a record that it is committed. */
async function appendUncommitted(dir: string, data: Uint8Array): Promise<void> {
  const disk = new FileDisk(dir);
  const { clusterId, memberId } = readIdentity(disk, nodePlatform) ?? assert.fail();
  const io = { disk, platform: nodePlatform, trace: noTrace };
  const recovery = recover(io, { clusterId, memberId, segmentBytes: SEGMENT_BYTES });
  let step = recovery.next();
  while (step.done !== true) step = recovery.next();

  const { wal, initial } = step.value;
  const { index, term } = initial.entries.at(-1) ?? assert.fail();
  const entries = [{ index: index + 1, term, type: 'normal', data } as const];
  await new Promise((done) => wal.append({ hardState: undefined, entries, reset: undefined, mustSync: true }, done));
  await new Promise((done) => wal.close(done));
  await new Promise<void>((done) => disk.close(done));
}

function overwrite(file: string, offset: number, bytes: Uint8Array): void {
  const fd = openSync(file, 'r+');
  writeSync(fd, bytes, 0, bytes.length, offset);
  closeSync(fd);
}

test('each of 100 reads beside a writer that deletes its files has every write acknowledged before it', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-read-'));
  const program = `
    const { open } = await import(${JSON.stringify(new URL('../../src/index.js', import.meta.url).href)});
    const store = await open({ dir: process.argv[1], segmentBytes: ${SEGMENT_BYTES}, snapshotLogBytesMin: 2 ** 18, historyBytesMax: 2 ** 20 });
    for (let n = 0; ; n += 1) console.log((await store.kv.put('key/' + (n % 50), 'v'.repeat(20_000))).revision + ',');`;
  const writer = spawn(process.execPath, ['--input-type=module', '-e', program, dir], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(writer, 'exit');
  t.after(async () => {
    writer.kill('SIGKILL');
    await exited;
    rmSync(dir, { recursive: true });
  });
  let acknowledged = 0;
  writer.stdout.on('data', (chunk) => {
    acknowledged = Math.max(acknowledged, ...(String(chunk).match(/\d+(?=,)/g) ?? []).map(Number));
  });

  // Each read waits for new writes, so that snapshots and new log files fall between and into the reads.
  for (let read = 0, seen = 0; read < 100; read += 1) {
    await waitUntil(() => acknowledged > seen, 'the writer goes on');
    const least = acknowledged;
    seen = revisionIn(dir);
    assert.ok(seen >= least, `read ${read} has revision ${seen}, but ${least} was acknowledged`);
  }
  await waitUntil(() => !readdirSync(join(dir, 'wal')).includes('0000000000000001.log'), 'a log file is deleted');
  assert.equal(writer.exitCode, null);
});

test('a read ends the log where it ended when the read began, and starts again if a file vanishes', async (t) => {
  const dir = folderOf(t);
  const store = await open({ dir, segmentBytes: SEGMENT_BYTES });
  const { revision } = await store.kv.put('early', 'x');
  const disk = new ReadOnlyDisk(dir);
  await store.kv.put('late', 'x');
  await store.close();
  const log = 'wal/0000000000000001.log';
  const text = Buffer.from(disk.read(log, 0, disk.size(log))).toString('latin1');
  assert.deepEqual([text.includes('early'), text.includes('late')], [true, false]);

  const longer = await open({ dir, segmentBytes: SEGMENT_BYTES });
  for (let n = 0; n < 5; n += 1) await longer.kv.put('large', 'v'.repeat(100_000));
  await longer.close();
  const later = readdirSync(join(dir, 'wal')).filter((name) => `wal/${name}` !== log);
  const totals = new Set<number>();
  const { state } = readDirectoryState(dir, (_bytesRead, bytesTotal) => {
    for (const name of later.splice(0)) rmSync(join(dir, 'wal', name));
    totals.add(bytesTotal);
  });
  assert.deepEqual([totals.size, state.store.revision > revision], [2, true]);
});

test('a read includes the entries whose commit the log has not recorded', async (t) => {
  const { dir, revision } = await written(t);
  const operation = { kind: 'put', key: 'last', value: Buffer.from('x'), lease: 0n } as const;
  await appendUncommitted(dir, encodeCommand(nodePlatform, { operation, limits: undefined } as never));
  assert.equal(revisionIn(dir), revision + 1);
});

test('a read leaves a torn write on disk, and refuses a hole in the log', async (t) => {
  const { dir, revision } = await written(t);
  const log = join(dir, 'wal', '0000000000000001.log');
  overwrite(log, SEGMENT_BYTES - 512, Buffer.from('the end of a torn write'));
  const before = readFileSync(log);
  assert.equal(revisionIn(dir), revision);
  assert.ok(readFileSync(log).equals(before));

  overwrite(log, 8_192, Buffer.alloc(512));
  assert.throws(() => revisionIn(dir), { name: 'WalError', code: 'corrupt' });
});

test('a read refuses the log of a newer cluster version', async (t) => {
  const { dir } = await written(t);
  await appendUncommitted(dir, encodeVersionEntry(VERSIONS.highest + 1));
  assert.throws(() => revisionIn(dir), /a newer release of Quorate has written it/);
});
