/** Tests that a running member keeps its data when other programs work on its files. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { type MemberStore, open, restore } from '../../../src/index.js';

const isData = (file: string): boolean => !path.basename(file).startsWith('lock-');

function filesIn(dir: string, ending = ''): string[] {
  const all = fs.readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => path.join(dir, name));
  return all.filter((file) => file.endsWith(ending) && isData(file) && fs.statSync(file).isFile()).toSorted();
}

/** Opens a member that has a snapshot, a segment, and a file prepared for the next segment. */
async function filled(t: TestContext) {
  const root = fs.mkdtempSync(path.join(tmpdir(), 'quorate-removed-'));
  const dir = path.join(root, 'data');
  const member = await open({ dir, segmentBytes: 256 * 1024, snapshotLogBytesMin: 90_000, trace: { event() {} } });
  t.after(async () => {
    await member.close();
    fs.rmSync(root, { recursive: true, force: true });
  });
  await member.kv.put('large', Buffer.alloc(100_000, 'x'));
  await waitUntil(() => member.metrics().snapshotsTaken > 0 && filesIn(dir, '.log').length === 2);
  fs.cpSync(dir, `${dir}.older`, { recursive: true, filter: isData });
  await member.kv.put('before', 'x');
  return { dir, member };
}

async function keysIn(dir: string): Promise<string> {
  const member = await open({ dir });
  const { keyValues } = await member.kv.range({ prefix: '' });
  await member.close();
  return keyValues.map(({ key }) => String(key)).join();
}

function replaced(member: MemberStore): Promise<unknown> {
  return waitUntil(() => member.cluster.status().fileDamage?.isReplaced, 'the files are replaced');
}

function each(ending: string, harm: (file: string) => void): (dir: string) => void {
  return (dir) => filesIn(dir, ending).forEach((file) => harm(file));
}

const HARMS: Record<string, (dir: string) => void> = {
  'the logs are deleted': each('.log', fs.rmSync),
  'the logs are emptied': each('.log', fs.truncateSync),
  'the logs are rotated': each('.log', (file) => {
    fs.renameSync(file, `${file}.1`);
    fs.writeFileSync(file, '');
  }),
  'the logs are replaced by equal copies': each('.log', (file) => {
    fs.copyFileSync(file, `${file}.new`);
    fs.renameSync(`${file}.new`, file);
  }),
  'the snapshot is deleted': each('.snap', fs.rmSync),
  'the identity is deleted': each('.json', fs.rmSync),
  'all files are emptied': each('', fs.truncateSync),
  'all files are compressed': each('', (file) => {
    fs.writeFileSync(`${file}.gz`, gzipSync(fs.readFileSync(file)));
    fs.rmSync(file);
  }),
  'the directory of the log is deleted': (dir) => fs.rmSync(path.join(dir, 'wal'), { recursive: true }),
};

describe('[D7] file loss in a single-member cluster', { concurrency: 4 }, () => {
  for (const [name, harm] of Object.entries(HARMS)) {
    it(`no writes are lost if ${name} just before a clean shutdown`, async (t) => {
      const { dir, member } = await filled(t);
      harm(dir);
      await member.kv.put('after', 'x');
      await member.close({ timeoutMs: 0 });
      assert.equal(await member.stopped, undefined);
      await waitUntil(() => fs.readdirSync(dir).every(isData), 'the directory is unlocked, even on a slow disk');
      assert.equal(await keysIn(dir), 'after,before,large');
    });

    it(`no writes are lost if ${name} while the member is busy writing`, async (t) => {
      const { dir, member } = await filled(t);
      harm(dir);
      for (let write = 0; write < 10; write++) await member.kv.put('after', Buffer.alloc(100_000));
      await member.kv.put('last', 'x');
      await member.close();
      assert.equal(await keysIn(dir), 'after,before,large,last');
    });
  }

  it('no writes are lost if the data files are overwritten with an older copy', async (t) => {
    const { dir, member } = await filled(t);
    for (const file of filesIn(dir)) fs.writeFileSync(file, fs.readFileSync(file.replace(dir, `${dir}.older`)));
    await replaced(member);
    await member.close();
    assert.equal(await keysIn(dir), 'before,large');
  });
});

describe('[D2] losing the data directory lock', { concurrency: 3 }, () => {
  const SUCCESSORS: Record<string, (dir: string) => void> = {
    emptied: () => {},
    claimed: (dir) => fs.writeFileSync(path.join(dir, 'lock-1-1'), ''),
    'used and left': (dir) => fs.cpSync(`${dir}.older`, dir, { recursive: true }),
  };
  for (const [name, succeed] of Object.entries(SUCCESSORS)) {
    it(`the member stops without writing if another process has ${name} the directory`, async (t) => {
      const { dir, member } = await filled(t);
      fs.rmSync(dir, { recursive: true });
      fs.mkdirSync(dir);
      succeed(dir);
      const contents = () => [fs.readdirSync(dir), filesIn(dir).map((file) => fs.readFileSync(file))];
      const before = contents();
      assert.match(String(await member.stopped), /lost the directory/);
      assert.deepEqual(contents(), before);
    });
  }

  it('the member stops without writing if its directory is moved', async (t) => {
    const { dir, member } = await filled(t);
    fs.renameSync(dir, `${dir}.moved`);
    assert.match(String(await member.stopped), /lost the directory/);
    assert.equal(fs.existsSync(dir), false);
    assert.equal(await keysIn(`${dir}.moved`), 'before,large');
  });
});

async function rescued(t: TestContext, member: MemberStore): Promise<{ folder: string; keys: string }> {
  const message = String(await member.stopped);
  const file = /snapshot restore ['"]?(.+\.db)/.exec(message)?.[1] ?? assert.fail(message);
  const dir = `${file}.restored`;
  t.after(() => [file, dir].forEach((one) => fs.rmSync(one, { recursive: true, force: true })));
  await restore({ source: fs.readFileSync(file), dir, requireDigest: true });
  return { folder: path.dirname(file), keys: await keysIn(dir) };
}

describe('emergency backup after file loss', { concurrency: 3 }, () => {
  it('the member saves the backup before it starts rejecting calls', async (t) => {
    const { dir, member } = await filled(t);
    fs.rmSync(dir, { recursive: true });
    await assert.rejects(async () => {
      for (;;) await member.kv.put('large', Buffer.alloc(100_000));
    }, /run: quorate snapshot restore/);
    await assert.rejects(member.kv.get('before'), { code: 'stopped', message: /run: quorate snapshot restore/ });
    assert.deepEqual(await rescued(t, member), { folder: fs.realpathSync(path.dirname(dir)), keys: 'before,large' });
    assert.equal(fs.existsSync(dir), false);
  });

  it('open() creates no empty store until the backup is deleted', async (t) => {
    const { dir, member } = await filled(t);
    fs.rmSync(dir, { recursive: true });
    await member.stopped;
    const refusal = await open({ dir }).then((store) => store.close(), String);
    const file = /saved the data in (.+\.db), so it will not create an empty store/.exec(refusal ?? '')?.[1];
    fs.rmSync(file ?? assert.fail(refusal ?? 'the store has opened'));
    await (await open({ dir })).close();
  });

  it("the backup is saved in the temporary directory if the data directory's parent was deleted", async (t) => {
    const { dir, member } = await filled(t);
    fs.rmSync(path.dirname(dir), { recursive: true });
    await member.close({ timeoutMs: 0 });
    assert.deepEqual(await rescued(t, member), { folder: tmpdir(), keys: 'before,large' });
    assert.equal(fs.existsSync(path.dirname(dir)), false);
  });

  it('the member saves a backup if rewriting its lost files stalls during shutdown', async (t) => {
    const { dir, member } = await filled(t);
    fs.rmSync(path.join(dir, 'identity.json'));
    fs.mkdirSync(path.join(dir, 'identity.json.tmp'));
    await member.close();
    assert.match(String(await member.stopped), /no progress/);
    assert.equal((await rescued(t, member)).keys, 'before,large');
  });
});
