/**
 * Tests backups: saving a snapshot from a running member, inspecting the snapshot, and restoring it into a new cluster.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chownSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { type DiskDone, DiskError, LockRenewer } from '@quorate/io';
import { RestoredDirectory } from '@quorate/replica';
import type { StateMachine } from '@quorate/state-machine';
import { freePorts, waitUntil } from '@quorate/testkit';
import { inspectSnapshot, type Member, open, openStandalone, restore } from '../../src/index.js';

const folders: string[] = [];
const QUICK = { heartbeatMs: 20, electionMs: 1_000 };

function folder(): string {
  const made = mkdtempSync(path.join(tmpdir(), 'quorate-restore-'));
  folders.push(made);
  return made;
}

after(() => {
  for (const made of folders) rmSync(made, { recursive: true, force: true });
});

/** Takes a snapshot of the member and returns all its chunks. */
function save(member: Member): Uint8Array[] {
  const snapshot = member.executor.snapshot();
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece.slice());
  snapshot.release();
  return pieces;
}

/** A member with 300 keys, history and a lease, at revision 402. */
async function filled(): Promise<Member> {
  const member = await open({ dir: folder() });
  await Promise.all(Array.from({ length: 400 }, (_, i) => member.kv.put(`key${i % 300}`, `value${i}`)));
  await member.servedKv(undefined).execute({
    operation: { kind: 'lease-grant', lease: 9n, ttlSeconds: 600, timeMs: 0 },
    limits: undefined,
  });
  await member.kv.delete('key299');
  return member;
}

async function withFilled<T>(use: (member: Member) => Promise<T>): Promise<T> {
  const member = await filled();
  try {
    return await use(member);
  } finally {
    await member.close();
  }
}

function digest(pieces: readonly Uint8Array[]): Uint8Array {
  const hash = createHash('sha256');
  for (const piece of pieces) hash.update(piece);
  return hash.digest();
}

describe('snapshots', () => {
  for (const bumpRevision of [0, 1_000]) {
    it(`restoring a snapshot clears the CORRUPT alarm (bumpRevision: ${bumpRevision})`, async () => {
      const source = await withFilled(async (member) => {
        const operation = { kind: 'alarm', action: 'activate', alarm: 'corrupt', member: 0 } as const;
        await member.servedKv(undefined).execute({ operation, limits: undefined });
        return save(member);
      });
      const dir = folder();
      const members = [{ name: 'one', peerAddress: '' }];
      const result = await restore({ source, dir, name: 'one', members, requireDigest: false, bumpRevision });
      const member = await open({ dir, name: 'one' });
      try {
        assert.deepEqual([result.hadCorruptAlarm, member.cluster.status().alarms], [true, []]);
        assert.equal((await member.kv.put('key', 'value')).revision, result.revision + 1);
        assert.equal(member.cluster.status().keys, 300);
      } finally {
        await member.close();
      }
    });
  }

  it('a snapshot stays consistent during concurrent writes', async () => {
    await withFilled(async (member) => {
      const snapshot = member.executor.snapshot();
      const pieces: Uint8Array[] = [];
      let n = 0;
      for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
        pieces.push(piece);
        await member.kv.put(`later${n++}`, 'x');
      }
      assert.equal(snapshot.next(), undefined);
      const { keys, revision, leases, hasDigest } = await inspectSnapshot(pieces);
      assert.deepEqual([keys, revision, leases, hasDigest], [299, 402, 1, false]);
      assert.equal(snapshot.revision, 402);
    });
  });

  it('a snapshot can be read in chunks of any size, with or without a trailing SHA-256', async () => {
    await withFilled(async (member) => {
      const pieces = save(member);
      const plain = await inspectSnapshot(pieces);
      const whole = Buffer.concat([...pieces, digest(pieces)]);
      const cut: Uint8Array[] = [];
      for (let at = 0; at < whole.length; at += 997) cut.push(whole.subarray(at, at + 997));
      const summary = await inspectSnapshot(cut);
      assert.deepEqual(summary, { ...plain, hasDigest: true, bytes: plain.bytes + 32 });
      const hash = member.executor.store().hash();
      assert.equal(hash.kind === 'hash' && hash.hash, plain.hash);
    });
  });

  it('a snapshot is read correctly from a stream that reuses its buffer', async () => {
    const whole = Buffer.concat(await withFilled((member) => Promise.resolve(save(member))));
    function* refilled(): Generator<Uint8Array> {
      const buffer = Buffer.alloc(997);
      for (let at = 0; at < whole.length; at += buffer.length) yield buffer.subarray(0, whole.copy(buffer, 0, at));
    }
    assert.deepEqual(await inspectSnapshot(refilled()), await inspectSnapshot([whole]));
  });

  it("a restore fails if another machine takes over the data directory's lock", async (t) => {
    const source = await withFilled((member) => Promise.resolve(save(member)));
    t.mock.getter(LockRenewer.prototype, 'mayBeLost', () => true);
    t.mock.method(LockRenewer.prototype, 'confirm', (done: (error: Error) => void) =>
      setImmediate(done, new Error('taken')),
    );
    const dir = folder();
    await assert.rejects(restore({ source, dir, name: 'default' }), /taken/);
    assert.deepEqual(readdirSync(dir), []);
  });

  it('an incomplete or damaged snapshot is rejected', async () => {
    await withFilled(async (member) => {
      const pieces = save(member);
      const whole = Buffer.concat([...pieces, digest(pieces)]);
      for (let at = 0; at < whole.length; at += 211) {
        const damaged = Buffer.from(whole);
        damaged[at] = (damaged[at] ?? 0) ^ 0x10;
        await assert.rejects(inspectSnapshot([damaged]), { code: 'invalid-argument' }, `a bit flipped at ${at}`);
      }
      for (const length of [0, 10, 100, whole.length - 33, whole.length - 1]) {
        await assert.rejects(inspectSnapshot([whole.subarray(0, length)]), { code: 'invalid-argument' });
      }
      await assert.rejects(inspectSnapshot([whole, Buffer.alloc(5_000)]), { code: 'invalid-argument' });
    });
  });

  it('a snapshot can be taken from a standalone store', async () => {
    const member = openStandalone();
    await member.kv.put('a', 'b');
    assert.equal((await inspectSnapshot(save(member))).keys, 1);
    await member.close();
  });
});

describe('restore()', () => {
  it('creates a new, writable cluster with all keys, history and leases', async () => {
    const [pieces, formerId] = await withFilled((member) =>
      Promise.resolve([save(member), member.cluster.status().clusterId] as const),
    );
    const dir = folder();
    const { clusterId, revision } = await restore({ source: pieces, dir, name: 'default', bumpRevision: 0 });
    assert.ok(clusterId !== formerId);
    assert.equal(revision, 402);
    for (const round of [1, 2]) {
      const member = await open({ ...QUICK, dir });
      await member.ready();
      assert.equal(member.cluster.status().clusterId, clusterId);
      assert.equal((await member.kv.range({ prefix: 'key' })).count, 299);
      assert.equal((await member.kv.get('key7'))?.value.toString(), 'value307');
      assert.equal((await member.kv.get('key7', { revision: 100 }))?.value.toString(), 'value7');
      assert.equal(member.executor.store().lease(9n)?.ttlSeconds, 600);
      assert.equal((await member.kv.put('new', String(round))).revision, 402 + round);
      await member.close();
    }
  });

  it('accepts a snapshot at the maximum revision only with `bumpRevision: 0`', async () => {
    const pieces = await withFilled(async (member) => {
      await member
        .servedKv(undefined)
        .execute({ operation: { kind: 'raise-revision', revision: 2 ** 52 }, limits: undefined });
      return save(member);
    });
    await assert.rejects(restore({ source: pieces, dir: folder(), bumpRevision: 1 }), /at most 0$/);
    assert.equal((await restore({ source: pieces, dir: folder(), bumpRevision: 0 })).revision, 2 ** 52 + 1);
  });

  it('rejects a member list that is too large to store in a snapshot', async () => {
    const members = Array.from({ length: 9_000 }, (_, i) => ({ id: i + 1, name: String(i), peerAddress: '' }));
    await assert.rejects(
      restore({ source: [], dir: folder(), name: '0', clusterId: 1, members }),
      /the member list is too long/,
    );
  });

  it('raises the revision by `bumpRevision` and compacts all earlier revisions', async () => {
    const pieces = await withFilled((member) => Promise.resolve(save(member)));
    const dir = folder();
    const restored = await restore({ source: pieces, dir, name: 'default', bumpRevision: 1_000 });
    assert.deepEqual([restored.revision, restored.compactRevision], [1_402, 1_402]);
    const member = await open({ ...QUICK, dir });
    assert.equal((await member.kv.get('key7'))?.modRevision, 309);
    await assert.rejects(member.kv.get('key7', { revision: 402 }), { code: 'compacted' });
    const compacted = await new Promise<number>((resolve) => {
      const sink = { events: () => true, compacted: resolve };
      const range = { key: 'a', rangeEnd: '\0', startRevision: 300, previous: false, noPut: false, noDelete: false };
      member.executor.watch(range, sink);
    });
    assert.equal(compacted, 1_402);
    assert.equal((await member.kv.put('key7', 'x')).revision, 1_403);
    (member.executor.store() as StateMachine).checkInvariants();
    await member.close();
  });

  it('raises the revision by default, and further at each later restore of the same snapshot', async (t) => {
    const source = await withFilled((member) => Promise.resolve(save(member)));
    const first = await restore({ source, dir: folder() });
    assert.ok(first.revision > 1_000_000_000 && first.compactRevision === first.revision);

    const laterMs = Date.now() + 60_000;
    t.mock.method(Date, 'now', () => laterMs);
    assert.ok((await restore({ source, dir: folder() })).revision > first.revision + 50_000_000);
  });

  it('restores a newer snapshot above an older one that was restored before it', async (t) => {
    const startMs = Date.now();
    const clock = t.mock.method(Date, 'now', () => startMs - 86_400_000);
    const older = await withFilled((member) => Promise.resolve(save(member)));
    clock.mock.restore();
    const newer = await withFilled((member) => Promise.resolve(save(member)));

    const first = await restore({ source: older, dir: folder() });
    const laterMs = Date.now() + 60_000;
    t.mock.method(Date, 'now', () => laterMs);
    assert.ok((await restore({ source: newer, dir: folder() })).revision > first.revision + 50_000_000);
  });

  it('refuses to restore one of several members without `bumpRevision`', async () => {
    const source = await withFilled((member) => Promise.resolve(save(member)));
    const members = [1, 2].map((id) => ({ id, name: `node${id}`, peerAddress: `127.0.0.1:${id}` }));
    const dir = folder();
    await assert.rejects(restore({ source, dir, name: 'node1', members, clusterId: 7 }), /same --bump-revision/);
    assert.deepEqual(readdirSync(dir), []);
  });

  for (const size of [1, 3]) {
    it(`gives a restored cluster of ${size} a key for tokens that the snapshot does not determine`, async () => {
      const original = await open({ dir: folder(), auth: { rootPassword: 'a good password' } });
      const source = save(original);
      await original.close();

      const keyAfterRestore = async (): Promise<string | undefined> => {
        const ports = await freePorts(size);
        const members = ports.map((port, n) => ({ id: 11 + n, name: `node${n}`, peerAddress: `127.0.0.1:${port}` }));
        const opened: Member[] = [];
        const keys = () =>
          new Set(opened.map(({ executor }) => Buffer.from(executor.rights().auth.tokenKey).toString('hex')));
        try {
          for (const { name, peerAddress } of members) {
            const dir = folder();
            await restore({ source, dir, name, members, clusterId: 4_711, bumpRevision: 0 });
            opened.push(await open({ ...QUICK, dir, name, peer: { listen: peerAddress } }));
          }
          await waitUntil(() => keys().size === 1 && [...keys()][0]?.length === 64, 'all have one final key');
          return [...keys()][0];
        } finally {
          await Promise.all(opened.map((member) => member.close({ timeoutMs: 200 })));
        }
      };
      assert.notEqual(await keyAfterRestore(), await keyAfterRestore());
    });
  }

  it('can create the data directories of a three-member cluster from one snapshot', async () => {
    const pieces = await withFilled((member) => Promise.resolve(save(member)));
    const ports = await freePorts(3);
    const members = ports.map((port, n) => ({ id: 11 + n, name: `node${n}`, peerAddress: `127.0.0.1:${port}` }));
    const opened: Member[] = [];
    for (const { name, peerAddress } of members) {
      const dir = folder();
      await restore({ source: pieces, dir, name, members, clusterId: 4_711, bumpRevision: 0 });
      opened.push(await open({ ...QUICK, dir, name, peer: { listen: peerAddress } }));
    }
    await Promise.all(opened.map((member) => member.ready()));
    for (const [n, { kv, cluster }] of opened.entries()) {
      assert.equal((await kv.range({ prefix: 'key', keysOnly: true })).count, 299);
      await kv.put(`new${n}`, 'x');
      assert.deepEqual(
        cluster.status().members.map(({ id, name, voter }) => ({ id, name, voter })),
        members.map(({ id, name }) => ({ id, name, voter: true })),
      );
    }
    await Promise.all(opened.map((member) => member.close({ timeoutMs: 1_000 })));
  });

  it('rejects a non-empty directory or an invalid member list', async () => {
    const pieces = await withFilled((member) => Promise.resolve(save(member)));
    const dir = folder();
    const options = { source: pieces, dir, name: 'default' };
    await restore(options);
    await assert.rejects(restore(options), { code: 'data-folder' });
    const fresh = { ...options, dir: folder() };
    const pair = [
      { name: 'a', peerAddress: 'h:1' },
      { name: 'b', peerAddress: 'h:2' },
    ];
    await assert.rejects(restore({ ...fresh, name: 'a', members: pair }), { code: 'invalid-argument', message: /ids/ });
    await assert.rejects(restore({ ...fresh, name: 'c', members: pair }), { code: 'invalid-argument' });
    await assert.rejects(restore({ ...fresh, bumpRevision: -1 }), { code: 'invalid-argument' });
  });

  it('reports the disk error if a write fails before the source stream fails', async (t) => {
    const whole = await withFilled(async (member) => {
      for (const key of ['a', 'b', 'c', 'd']) await member.kv.put(key, Buffer.alloc(1_200_000, 'x'));
      return Buffer.concat(save(member));
    });
    async function* source(): AsyncGenerator<Uint8Array> {
      yield whole.subarray(0, 2_600_000);
      const failed = new Promise<void>((resolve) => {
        t.mock.method(RestoredDirectory.prototype, 'write', (_chunk: Uint8Array, done: DiskDone) => {
          done(new DiskError('full', 'write', 'snapshot', 'no space left'));
          setImmediate(resolve);
        });
      });
      yield whole.subarray(2_600_000, -1);
      await failed;
      throw new Error('the source died');
    }
    await assert.rejects(restore({ source: source(), dir: folder() }), { code: 'disk', message: /no space left/ });
  });

  it('can be run again after being killed halfway', async () => {
    const big = Buffer.alloc(1_200_000, 'x');
    const whole = await withFilled(async (member) => {
      for (const key of ['a', 'b', 'c']) await member.kv.put(key, big);
      return Buffer.concat(save(member));
    });
    const dir = folder();
    const left = folder();
    async function* source(): AsyncGenerator<Uint8Array> {
      yield whole.subarray(0, -1);
      // Copy the directory in mid-restore, to simulate a process that was killed at this point. Leave out the lock
      // file, because it names this test process, which is still alive.
      cpSync(dir, left, { recursive: true, filter: (file) => !path.basename(file).startsWith('lock-') });
      yield whole.subarray(-1);
    }
    await restore({ source: source(), dir });
    assert.deepEqual(readdirSync(left), ['snapshots']);
    await assert.rejects(open({ ...QUICK, dir: left }), { message: /restore again/ });
    assert.ok(readdirSync(dir).includes('member'), 'the guard against etcd');
    cpSync(path.join(dir, 'member'), path.join(left, 'member'));
    assert.equal((await restore({ source: whole, dir: left })).keys, 302);
    const member = await open({ ...QUICK, dir: left });
    assert.deepEqual((await member.kv.get('c'))?.value, big);
    await member.close();
  });

  it('removes the directory that it created if it fails', async () => {
    const whole = Buffer.concat(await withFilled((member) => Promise.resolve(save(member))));
    const dir = path.join(folder(), 'new');
    // Simulate a full disk: limit the file size so that the first log segment does not fit.
    const limited = `ulimit -f 2048; exec "$0" --input-type=module -e "$1" "$2" "$3"`;
    const program = `
      import { readFileSync } from 'node:fs';
      import { restore } from ${JSON.stringify(new URL('../../src/index.js', import.meta.url))};
      process.on('SIGXFSZ', () => {});
      await restore({ source: readFileSync(process.argv[1]), dir: process.argv[2] }).catch(({ code }) => console.log(code));
    `;
    const file = path.join(folder(), 'backup');
    writeFileSync(file, whole);
    const output = execFileSync('sh', ['-c', limited, process.execPath, program, file, dir], { encoding: 'utf8' });
    assert.equal(output, 'disk\n');
    assert.equal(existsSync(dir), false);
  });

  it('uses the same default member name as open()', async () => {
    const dir = folder();
    const whole = Buffer.concat(await withFilled((member) => Promise.resolve(save(member))));
    assert.equal((await restore({ source: whole, dir })).keys, 299);
    const member = await open({ ...QUICK, dir });
    assert.equal((await member.kv.get('key7'))?.value.toString(), 'value307');
    await member.close();
  });

  it('names the invalid option in its error and writes nothing', async () => {
    const dir = path.join(folder(), 'new');
    const a = { name: 'a', peerAddress: 'h:1', id: 1 };
    const source: Uint8Array[] = [];
    const refusals: [unknown, RegExp][] = [
      [undefined, /argument is missing/],
      [{ dir }, /^source is missing/],
      [{ source: 5, dir }, /^source is 5/],
      [{ source, dir: '' }, /^dir is ''/],
      [{ source, dir, name: '' }, /^name is ''/],
      [{ source, dir, clusterId: 'abc' }, /^clusterId is 'abc'/],
      [{ source, dir, clusterId: 0 }, /^clusterId is 0/],
      [{ source, dir, bumpRevison: 5 }, /did you mean bumpRevision/],
      [{ source, dir, bumpRevision: 2 ** 53 }, /^bumpRevision is/],
      [{ source, dir, segmentBytes: 1 }, /^segmentBytes is 1/],
      [{ source, dir, members: 'a' }, /^members is 'a'/],
      [{ source, dir, name: 'a', members: [{ ...a, id: 1.5 }] }, /^members\[0\].id is 1.5/],
      [{ source, dir, name: 'a', members: [{ ...a, peerAddress: 'h' }] }, /peerAddress of "a" is 'h'/],
      [{ source, dir, name: 'a', clusterId: 9, members: [a, { ...a, name: 'b' }] }, /same id/],
      [{ source, dir, name: 'a', clusterId: 9, members: [a, { ...a, id: 2 }] }, /same name/],
      [{ source: ['text'], dir }, /a chunk of source is a string/],
    ];
    for (const [options, message] of refusals) {
      await assert.rejects(restore(options as Parameters<typeof restore>[0]), { code: 'invalid-argument', message });
    }
    assert.equal(existsSync(dir), false);
  });
});

it("a restore run as root creates files that belong to the directory's owner", {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async () => {
  const source = await withFilled(async (member) => save(member));
  const [home, existing] = [folder(), folder()];
  for (const owned of [home, existing]) chownSync(owned, 65_534, 65_534);
  for (const dir of [existing, path.join(home, 'new')]) {
    await restore({ dir, source, name: 'a', members: [{ name: 'a', peerAddress: '' }], requireDigest: false });
    const names = ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })];
    assert.deepEqual(new Set(names.map((name) => statSync(path.join(dir, name)).uid)), new Set([65_534]));
  }
});
