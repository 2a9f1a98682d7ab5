/**
 * Tests the start of a member whose files are damaged: when it is repaired, when it refuses, and crashes in between.
 */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { type DiskDone, DiskError, noTrace } from '@quorate/io';
import { FileDisk, nodePlatform, systemClock, systemRandom, toDiskError } from '@quorate/io/node';
import { boot } from '@quorate/replica';
import { flipBitAt, flipBitOf } from '@quorate/testkit/common/damage';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { readIdentity } from '@quorate/wal';
import { memberSettings } from '../../../src/member/arguments/options.js';
import { peerTransport } from '../../../src/member/peer-transport.js';
import { withRepair } from '../../../src/member/repair/repair.js';
import type { OpenDirectory } from '../../../src/member/start/open-directory.js';
import { start } from '../../../src/member/start/start.js';
import { contentsOf, Members, TOKEN, VALUE } from './support.js';

/** The contents of a file that the disk fails to read. */
const BAD_SECTOR = 'a bad sector';

/** Stops a member and damages its log. Returns the member's id. */
async function damage(members: Members, position: number): Promise<number> {
  const { id } = members.at(position).cluster.status();
  await members.at(position).close();
  flipBitOf(VALUE, members.dirOf(position), 'wal');
  return id;
}

describe('a member with damaged files', () => {
  it('[D6] rejoins under a new id, keeps its old files, and is repaired at most once a day', async (t) => {
    const members = await Members.start(t, 3);
    const dir = members.dirOf(2);
    const firstId = await damage(members, 2);
    const damaged = contentsOf(dir);
    damaged.delete('peers.json');
    // Neither a list of members nor a join callback is needed.
    const { cluster: _, ...alone } = members.optionsOf(2);
    await members.open(2, { ...alone, cluster: undefined as never });
    await members.returned(2, firstId);
    assert.equal(String((await members.at(2).kv.get('key'))?.value), VALUE);
    assert.deepEqual(contentsOf(path.join(dir, 'former-data')), damaged);
    assert.equal(members.at(0).cluster.status().members.length, 3);
    assert.equal(members.at(2).metrics().files?.repairs, 1);

    const { id: secondId } = members.at(2).cluster.status();
    await members.at(2).close();
    flipBitAt(path.join(dir, 'identity.json'), 40);
    const before = contentsOf(dir);
    await assert.rejects(members.open(2), { code: 'data-folder', message: /less than a day ago.*delete repair\.json/ });
    assert.deepEqual(contentsOf(dir), before);

    writeFileSync(path.join(dir, 'repair.json'), JSON.stringify({ repairs: 1, repairedAtMs: Date.now() - 86_400_001 }));
    await members.open(2);
    await members.returned(2, secondId);
    assert.equal(members.at(2).metrics().files?.repairs, 2);
    assert.equal(contentsOf(dir).get(path.join('former-data', 'identity.json')), before.get('identity.json'));
  });

  it('[D6] refuses to start and leaves its files untouched if no majority confirms its membership', async (t) => {
    const members = await Members.start(t, 3);
    const dir = members.dirOf(2);
    await damage(members, 2);
    const before = contentsOf(dir);
    const refuses = async (options: Parameters<Members['open']>[1], message: RegExp): Promise<void> => {
      await assert.rejects(members.open(2, { requestTimeoutMs: 50, ...options }), { code: 'data-folder', message });
      const after = contentsOf(dir);
      after.delete('repair.json');
      assert.deepEqual(after, before);
    };
    await refuses({ repair: false }, /checksum does not match; nothing was changed: .* restore a snapshot$/);
    await refuses({ forceNewCluster: true }, /checksum does not match; nothing was changed: .* restore a snapshot$/);
    await refuses({ name: 'node1' }, /belongs to member "node2"/);
    const peer = { listen: members.optionsOf(2).peer?.listen ?? '', token: 'the token of another cluster' };
    await refuses({ peer }, /No automatic repair is possible because no other member responds/);
    assert.ok(!existsSync(path.join(dir, 'repair.json')));
    await members.at(1).close();
    await refuses({}, /checksum does not match; nothing was changed: .* No automatic repair is possible because /);
  });

  it('is repaired even if identity.json and repair.json are both unreadable', async (t) => {
    const members = await Members.start(t, 3);
    const dir = members.dirOf(2);
    const { id: formerId } = members.at(2).cluster.status();
    await members.at(2).close();
    for (const file of ['identity.json', 'repair.json']) writeFileSync(path.join(dir, file), BAD_SECTOR);
    const read = Reflect.get(FileDisk.prototype, 'read');
    t.mock.method(FileDisk.prototype, 'read', function (this: FileDisk, ...given: Parameters<FileDisk['read']>) {
      const bytes = read.apply(this, given);
      if (!Buffer.from(BAD_SECTOR).equals(bytes)) return bytes;
      throw toDiskError('read', given[0], Object.assign(new Error('i/o error'), { code: 'EIO' }));
    });
    await members.open(2);
    await members.returned(2, formerId);
  });

  it('asks another peer to repair it if the first peer is still catching up', async (t) => {
    const members = await Members.start(t, 3);
    const formerId = await damage(members, 2);
    // This member of the cluster has received nothing, because its recorded address is wrong.
    const [port, wrongPort] = await freePorts(2);
    const { cluster } = members.at(0);
    const peerAddress = `127.0.0.1:${port}`;
    const request = { name: 'node3', peerAddress: `127.0.0.1:${wrongPort}`, instance: '' };
    const joined = await cluster.add({ ...request, promoteWhenCaughtUp: true });
    const peer = { listen: peerAddress, token: TOKEN };
    const join = () => Promise.resolve({ ...joined, members: [] });
    await members.open(3, { cluster: undefined as never, peer, join, requestTimeoutMs: 50 });
    const file = path.join(members.dirOf(2), 'peers.json');
    const recorded = JSON.parse(readFileSync(file, 'utf8')) as object;
    writeFileSync(file, JSON.stringify({ ...recorded, peers: [{ id: joined.memberId, address: peerAddress }] }));
    await members.open(2);
    await members.returned(2, formerId);
  });

  it('leaves the membership of a two-member cluster unchanged when it cannot be repaired', async (t) => {
    const members = await Members.start(t, 2);
    const { id } = members.at(1).cluster.status();
    const [dir, copy] = [members.dirOf(1), `${members.dirOf(1)}-copy`];
    await members.at(1).close();
    cpSync(dir, copy, { recursive: true });
    flipBitOf(VALUE, copy, 'wal');
    await assert.rejects(members.open(1, { dir: copy, requestTimeoutMs: 100 }), { message: /No automatic repair/ });
    await (await members.open(1)).ready();
    await waitUntil(() => members.at(1).kv.put('a', 'b'));
    assert.ok((await members.at(0).cluster.members()).every(({ voter }) => voter));
    assert.equal(members.at(1).cluster.status().id, id);
  });

  it('cannot start from an old copy of its data directory after it has been repaired', async (t) => {
    const members = await Members.start(t, 3);
    const [dir, copy] = [members.dirOf(2), `${members.dirOf(2)}-copy`];
    const formerId = await damage(members, 2);
    cpSync(dir, copy, { recursive: true });
    await members.open(2);
    await members.returned(2, formerId);
    await members.at(2).close();
    const { instance, ...owner } = readIdentity(new FileDisk(dir), nodePlatform) ?? assert.fail('no identity');
    const pending = { ...owner, memberId: formerId, cause: 'damaged', reason: '', instance };
    writeFileSync(path.join(copy, 'repair.json'), JSON.stringify({ repairs: 0, repairedAtMs: 0, pending }));
    await assert.rejects(members.open(2, { dir: copy }), { code: 'removed' });
  });

  it('is not repaired if it was removed from the cluster or its files are incompatible', async (t) => {
    const members = await Members.start(t, 3);
    const dir = members.dirOf(2);
    const { id } = members.at(2).cluster.status();
    await members.at(2).close();
    const identity = readFileSync(path.join(dir, 'identity.json'), 'utf8');
    writeFileSync(path.join(dir, 'identity.json'), identity.replace('"formatVersion": 1', '"formatVersion": 2'));
    await assert.rejects(members.open(2), { message: /unsupported format version 2: expected 1$/ });
    writeFileSync(path.join(dir, 'identity.json'), identity);
    cpSync(path.join(members.dirOf(1), 'wal'), path.join(dir, 'wal'), { recursive: true });
    await assert.rejects(members.open(2), { message: /belongs to member \d+ of cluster \d+, not to member/ });
    rmSync(path.join(dir, 'wal'), { recursive: true });
    await members.at(0).cluster.remove(id);
    await assert.rejects(members.open(2), {
      code: 'removed',
      message: /removed from the cluster; in addition, .*log is missing/,
    });
    assert.equal(members.at(0).cluster.status().members.length, 2);
  });

  it('postpones its repair while another member is catching up', async (t) => {
    const members = await Members.start(t, 3);
    const { cluster } = members.at(0);
    const [port] = await freePorts(1);
    const other = await cluster.add({
      name: 'other',
      peerAddress: `127.0.0.1:${port}`,
      instance: 'abcdef01',
      promoteWhenCaughtUp: true,
    });
    const formerId = await damage(members, 2);
    const opening = members.open(2);
    await members.traced(/^2 repair-waits members are repaired one at a time, and other has not caught up/);
    await cluster.remove(other.memberId);
    await opening;
    await members.returned(2, formerId);
  });

  it('[D6] gets exactly one new member id, even if it crashes during the repair', async (t) => {
    const members = await Members.start(t, 3);
    const dir = members.dirOf(2);
    const formerId = await damage(members, 2);
    const damaged = contentsOf(dir);
    damaged.delete('peers.json');
    const settings = memberSettings(members.optionsOf(2));
    const { transport } = await peerTransport(settings, noTrace);
    /**
     * Boots with a disk that stops after a number of writes. Resolves with the member's id, or with undefined after the
     * crash.
     */
    const run = async (at: string, writesMax: number): Promise<number | undefined> => {
      const disk = new CrashingDisk(at, writesMax);
      const seams = { disk, platform: nodePlatform, clock: systemClock, random: systemRandom, trace: noTrace };
      // A boot that found the directory empty would bootstrap a cluster, with an id of its own.
      const options = { ...settings, peerAddress: '', clientAddress: '', forceNewCluster: false };
      const booting = (): ReturnType<typeof boot> => boot({ ...options, bootstrapMode: { kind: 'found' } }, seams);
      try {
        const booted = await withRepair({ ...settings, dir: at, disk, transport, trace: noTrace }, () =>
          start(booting(), {
            ...settings,
            trace: noTrace,
            folder: {} as OpenDirectory,
            transport,
            listen: [],
            hasFixedPort: false,
          }),
        );
        return booted.identity.memberId;
      } catch (error) {
        assert.match(String(error), /crashed/);
        return undefined;
      } finally {
        await new Promise<void>((resolve) => disk.close(resolve));
      }
    };
    // Crashes during the first record come before any request. The copies below share that record, and so its instance
    // id.
    for (let writes = 0; !existsSync(path.join(dir, 'repair.json')); writes += 1) await run(dir, writes);
    const ids = new Set<number | undefined>();
    for (let writes = 0, isOver = false; !isOver; writes += 1) {
      const copy = `${dir}-${writes}`;
      cpSync(dir, copy, { recursive: true });
      isOver = (await run(copy, writes)) !== undefined;
      ids.add(await run(copy, Number.POSITIVE_INFINITY));
      assert.deepEqual(contentsOf(path.join(copy, 'former-data')), damaged, `after a crash at write ${writes}`);
      assert.equal(readIdentity(new FileDisk(copy), nodePlatform, 'former-identity.json')?.memberId, formerId);
      assert.match(
        readFileSync(path.join(copy, 'repair.json'), 'utf8'),
        /^\{\s+"repairs": 1,\s+"repairedAtMs": \d+\s+\}/,
      );
    }
    const listed = (await members.at(0).cluster.members()).filter(({ name }) => name === 'node2');
    assert.deepEqual(
      [...ids],
      listed.map(({ id }) => id),
    );
    assert.equal(listed[0]?.voter, false);
  });
});

/** Fails every change after a number of them. It skips syncs, which a crash of the process does not need. */
class CrashingDisk extends FileDisk {
  #writesLeft: number;

  constructor(dir: string, writesMax: number) {
    super(dir);
    this.#writesLeft = writesMax;
  }

  override create(file: string, sizeBytes: number, done: DiskDone): void {
    if (this.#goesOn(done)) super.create(file, sizeBytes, done);
  }

  override write(file: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    if (this.#goesOn(done)) super.write(file, offset, chunks, done);
  }

  override writeSynced(file: string, offset: number, chunks: readonly Uint8Array[], done: DiskDone): void {
    this.write(file, offset, chunks, done);
  }

  override rename(from: string, to: string, done: DiskDone): void {
    if (this.#goesOn(done)) super.rename(from, to, done);
  }

  override makeDirectory(directory: string, done: DiskDone): void {
    if (this.#goesOn(done)) super.makeDirectory(directory, done);
  }

  override sync(_file: string, done: DiskDone): void {
    setImmediate(done, undefined);
  }

  override syncDirectory(_directory: string, done: DiskDone): void {
    setImmediate(done, undefined);
  }

  #goesOn(done: DiskDone): boolean {
    this.#writesLeft -= 1;
    if (this.#writesLeft < 0) setImmediate(done, new DiskError('io', 'write', '', 'crashed'));
    return this.#writesLeft >= 0;
  }
}
