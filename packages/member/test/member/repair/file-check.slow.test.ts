/** Tests that a running member finds damage in its own files, and replaces them without another member. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { type DiskDone, DiskError } from '@quorate/io';
import { FileDisk } from '@quorate/io/node';
import { flipBitAt, flipBitOf } from '@quorate/testkit/common/damage';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { type MemberStore, type OpenOptions, open } from '../../../src/index.js';
import { VALUE } from './support.js';

const SEGMENT = 'wal/0000000000000001.log';

async function alone(t: TestContext, options: Partial<OpenOptions> = {}) {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-file-check-'));
  const events: string[] = [];
  const member = await open({
    dir,
    fileCheckMs: 10,
    segmentBytes: 64 * 1024,
    trace: { event: (name, { file }) => void (name.startsWith('file-') && events.push(`${name} ${String(file)}`)) },
    ...options,
  });
  t.after(async () => {
    await member.close();
    rmSync(dir, { recursive: true, force: true });
  });
  await member.kv.put('key', VALUE);
  await member.kv.put('later', 'value');
  /** Asserts that the member reports and replaces the file, and then starts with all its data. */
  const replaces = async (file: string, total = 1): Promise<void> => {
    await waitUntil(() => events.length >= 2);
    await checked(member);
    assert.deepEqual(events, [`file-damaged ${file}`, `file-replaced ${file}`]);
    const { damagedTotal, damaged } = member.metrics().files ?? {};
    assert.deepEqual({ damagedTotal, damaged }, { damagedTotal: total, damaged: 0 });
    const before = await member.kv.range({ prefix: '' });
    await member.close();
    const again = await open({ dir });
    const after = await again.kv.range({ prefix: '' });
    await again.close();
    assert.deepEqual(after, before);
  };
  return { dir, member, events, replaces };
}

/** Resolves after a whole check that began after the call. */
async function checked(member: MemberStore): Promise<void> {
  const checks = (): number => member.metrics().files?.checks ?? 0;
  const wanted = checks() + 2;
  await waitUntil(() => checks() >= wanted);
}

async function fill(member: MemberStore, writes: number, bytes: number): Promise<void> {
  for (let write = 0; write < writes; write += 1) await member.kv.put('filler', Buffer.alloc(bytes, 'f'));
}

describe('[D7] file integrity checks in a single-member cluster', () => {
  it('rotating log segments and snapshots causes no false positives', async (t) => {
    const { member, events } = await alone(t, { fileCheckMs: 1, snapshotLogBytesMin: 100_000, historyBytesMax: 0 });
    await fill(member, 60, 20_000);
    await fill(member, 1, 1_200_000);
    await checked(member);
    assert.ok(member.metrics().snapshotsTaken > 0);
    assert.deepEqual(events, []);
  });

  it('a damaged active log segment is replaced while the member is idle', async (t) => {
    const { dir, replaces } = await alone(t);
    await replaces(flipBitOf(VALUE, dir, 'wal'));
  });

  it('a damaged older log segment is replaced', async (t) => {
    const { dir, member, replaces } = await alone(t);
    await waitUntil(() => fill(member, 1, 20_000).then(() => readdirSync(path.join(dir, 'wal')).length > 2));
    await replaces(flipBitOf(VALUE, dir, 'wal'));
  });

  it('a damaged snapshot is replaced even if there have been no new writes', async (t) => {
    const { dir, events, replaces } = await alone(t);
    flipBitOf(VALUE, dir, 'wal');
    await waitUntil(() => events.length === 2);
    events.length = 0;
    await replaces(flipBitOf(VALUE, dir, 'snapshots'), 2);
  });

  it('a flipped bit in the unused space at the end of a log segment is detected', async (t) => {
    const { dir, member, events, replaces } = await alone(t);
    const file = path.join(dir, SEGMENT);
    // A late write of the member may cover the bits, so they are flipped until the member reports them.
    while (events.length === 0) {
      const end = readFileSync(file).findLastIndex((byte) => byte !== 0) + 1;
      // The last byte of a sector shows that the sector was written. A frame's header may lie in two sectors.
      for (const sector of new Set([end >> 9, (end + 20) >> 9])) flipBitAt(file, 512 * sector + 511);
      await checked(member);
    }
    await replaces(SEGMENT);
  });

  it('a truncated or deleted log segment is replaced', async (t) => {
    for (const harm of [(file: string) => truncateSync(file, 30_000), rmSync]) {
      const { dir, replaces } = await alone(t);
      harm(path.join(dir, SEGMENT));
      await replaces(SEGMENT);
    }
  });

  it('the member keeps serving from memory while the disk is too full to replace a damaged file', async (t) => {
    const { dir, member, events, replaces } = await alone(t);
    const full = t.mock.method(FileDisk.prototype, 'rename', (from: string, _to: string, done: DiskDone) => {
      setImmediate(done, new DiskError('full', 'rename', from, 'no space left'));
    });
    const snapshots = path.join(dir, 'snapshots');
    const file = flipBitOf(VALUE, dir, 'wal');
    await Promise.race([waitUntil(() => events.length > 2), member.stopped]);
    assert.equal(String((await member.kv.get('key'))?.value), VALUE);
    assert.equal(member.metrics().files?.damaged, 1);
    await waitUntil(() => readdirSync(snapshots).length === 0, 'the unfinished snapshots are removed');
    full.mock.restore();
    await waitUntil(() => events.includes(`file-replaced ${file}`));
    assert.deepEqual(new Set(events.splice(1, events.length - 2)), new Set(['file-check-failed undefined']));
    await replaces(file);
  });

  it('a repair is not reported as complete while another file is still missing', async (t) => {
    const hadIdentity: boolean[] = [];
    const event = (name: string, { file }: { readonly file?: unknown }): void => {
      if (!name.startsWith('file-')) return;
      const identity = path.join(dir, 'identity.json');
      if (name === 'file-damaged' && file === SEGMENT) rmSync(identity);
      if (name === 'file-replaced' && member.metrics().files?.damaged === 0) hadIdentity.push(existsSync(identity));
    };
    const { dir, member } = await alone(t, { fileCheckMs: 0, trace: { event } });
    rmSync(path.join(dir, SEGMENT));
    await waitUntil(() => hadIdentity.length > 0);
    assert.deepEqual(hadIdentity, [true]);
  });

  it('a damaged identity file is rewritten', async (t) => {
    const { dir, replaces } = await alone(t);
    flipBitAt(path.join(dir, 'identity.json'), 40);
    await replaces('identity.json');
  });
});
