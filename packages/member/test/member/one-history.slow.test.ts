/**
 * Tests that a cluster id keeps naming one history through repeated restores, a forgotten `forceNewCluster` and members
 * that return.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { encodeMembers, MemberList, removalContext } from '@quorate/replica';
import { freePorts, waitUntil } from '@quorate/testkit';
import { VERSIONS } from '@quorate/transport/wire';
import { type Member, type OpenOptions, open, restore } from '../../src/index.js';

const NAMES = ['a', 'b', 'c'] as const;
type Name = (typeof NAMES)[number];

/** Three machines, each with a data directory and a peer address. */
class Machines {
  readonly #root = mkdtempSync(path.join(tmpdir(), 'quorate-history-'));
  readonly #running = new Map<Name, Member>();
  readonly #ports: readonly number[];
  /** The trace events of all members, as `name event`. */
  readonly events = new Set<string>();

  constructor(t: TestContext, ports: readonly number[]) {
    this.#ports = ports;
    t.after(async () => {
      await this.stop(...NAMES);
      rmSync(this.#root, { recursive: true, force: true });
    });
  }

  async start(name: Name, options: Partial<OpenOptions> = {}): Promise<Member> {
    const trace = { event: (event: string): void => void this.events.add(`${name} ${event}`) };
    const place = { dir: path.join(this.#root, name), name, peer: { listen: this.#address(name) } };
    const member = await open({ ...place, heartbeatMs: 20, electionMs: 1_000, trace, ...options });
    this.#running.set(name, member);
    return member;
  }

  async stop(...names: readonly Name[]): Promise<void> {
    await Promise.all(names.map(async (name) => await this.#running.get(name)?.close({ timeoutMs: 500 })));
  }

  async restore(backup: Uint8Array, ...names: readonly Name[]): Promise<void> {
    const members = NAMES.map((name, index) => ({ id: index + 1, name, peerAddress: this.#address(name) }));
    for (const name of names) {
      const dir = path.join(this.#root, name);
      rmSync(dir, { recursive: true, force: true });
      await restore({ source: backup, dir, name, clusterId: 99, members, requireDigest: false, bumpRevision: 0 });
    }
  }

  #address(name: Name): string {
    return `127.0.0.1:${this.#ports[NAMES.indexOf(name)]}`;
  }
}

function backupOf(member: Member): Uint8Array {
  const snapshot = member.executor.snapshot();
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece.slice());
  snapshot.release();
  return Buffer.concat(pieces);
}

function joining(via: Member): Pick<OpenOptions, 'join'> {
  return { join: (request) => via.cluster.join(request) };
}

it('[M9] when a backup is restored twice, the second cluster rejects a member left over from the first', async (t) => {
  const machines = new Machines(t, await freePorts(3));
  const original = await machines.start('a');
  await original.kv.put('k', 'backup');
  const backup = backupOf(original);
  await machines.stop('a');

  await machines.restore(backup, 'a', 'b', 'c');
  const [, old] = await Promise.all([machines.start('a'), machines.start('c')]);
  await old.ready();
  for (let count = 0; count < 20; count += 1) await old.kv.put('k', 'first attempt');
  const isPublished = async (): Promise<boolean> => {
    await old.kv.get('k');
    return Buffer.from(backupOf(old)).toString('latin1').split('restored-').length === 3;
  };
  await waitUntil(isPublished, 'both members have published their data directories');
  await machines.stop('a', 'c');

  // The leftover member runs first, and has the longer log and the higher term.
  const leftover = await machines.start('c');
  await machines.restore(backup, 'a', 'b');
  const fresh = await machines.start('a');
  await waitUntil(() => machines.events.has('a network.other-cluster'), 'the leftover member is refused');
  assert.deepEqual([fresh.cluster.status().leaderId, leftover.cluster.status().leaderId], [0, 0]);

  // Only its knowledge of `a` can tell `b` from the leftover member, since `b` did not run in the first attempt.
  await machines.stop('c');
  const second = await machines.start('b');
  await second.ready();
  assert.equal((await second.kv.get('k'))?.value.toString(), 'backup');
  await second.kv.put('k', 'second attempt');
  await waitUntil(() => Buffer.from(backupOf(second)).toString('latin1').split('restored-').length === 3, 'published');
  await machines.stop('a');
  await machines.start('c');
  await waitUntil(() => machines.events.has('b network.other-cluster'), 'the leftover member is refused again');
  await (await machines.start('a')).ready();
  assert.equal((await second.kv.get('k'))?.value.toString(), 'second attempt');
});

it('[M9] a restored cluster rejects a member restored from a different backup, even if the ids match', async (t) => {
  const machines = new Machines(t, await freePorts(3));
  const original = await machines.start('a');
  await original.kv.put('k', 'earlier');
  const earlier = backupOf(original);
  await original.kv.put('k', 'later');
  const later = backupOf(original);
  await machines.stop('a');

  await machines.restore(later, 'a', 'b');
  await machines.restore(earlier, 'c');
  const [first] = await Promise.all([machines.start('a'), machines.start('b')]);
  await first.ready();
  const odd = await machines.start('c');
  await waitUntil(() => machines.events.has('c network.other-cluster'), 'the member is refused');
  assert.equal(odd.cluster.status().leaderId, 0);
  assert.equal((await first.kv.get('k'))?.value.toString(), 'later');
});

it('[M9] forceNewCluster is ignored if it was also set on the previous start', async (t) => {
  const machines = new Machines(t, await freePorts(3));
  const restart = async (forceNewCluster: boolean): Promise<Member> => {
    await machines.stop('a');
    return await machines.start('a', { forceNewCluster });
  };
  await (await machines.start('a')).ready();
  const forced = await restart(true);
  await forced.ready();
  await (await machines.start('b', joining(forced))).ready();
  const again = await restart(true);
  await again.ready();
  assert.equal(again.cluster.status().members.length, 2);
  assert.ok(machines.events.has('a force-ignored'));
  await restart(false);
  const { id } = again.cluster.status().members.find(({ name }) => name === 'b') ?? assert.fail();
  const alone = await restart(true);
  await alone.ready();
  assert.equal(alone.cluster.status().members.length, 1);
  const request = { name: 'b', peerAddress: '127.0.0.1:1', instance: 'new', formerId: id };
  await assert.rejects(alone.cluster.join(request), /b was removed by an operator/);
});

for (const mayRejoin of [false, true]) {
  it(`a member removed with mayRejoin: ${mayRejoin} ${mayRejoin ? 'can' : 'cannot'} rejoin`, async (t) => {
    const machines = new Machines(t, await freePorts(3));
    const first = await machines.start('a');
    await waitUntil(() => first.cluster.status().clusterVersion === VERSIONS.highest, 'the version is raised');
    const request = { name: 'b', peerAddress: '127.0.0.1:1', instance: 'first' };
    const { memberId: formerId } = await first.cluster.join(request);
    await first.cluster.remove(formerId, { mayRejoin });
    await machines.stop('a');
    const leader = await machines.start('a');
    await leader.ready();
    const returning = leader.cluster.join({ ...request, instance: 'second', formerId });
    if (!mayRejoin) await assert.rejects(returning, { code: 'invalid-argument', message: /empty its data directory/ });
    const { members } = await (mayRejoin ? returning : leader.cluster.join({ ...request, instance: 'emptied' }));
    assert.deepEqual(members.map(({ name }) => name).toSorted(), ['a', 'b']);
  });
}

it('a snapshot preserves the list of members that are not allowed to rejoin', () => {
  const directory = new MemberList();
  const config = { voters: [1, 2], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const record = { name: '', peerAddress: 'h:1', clientAddress: '', instance: '', promoteWhenCaughtUp: false };
  const context = encodeMembers([1, 2].map((id) => ({ id, ...record })));
  directory.applyConfigChange({ changes: [], transition: 'auto', context }, config);
  const barring = removalContext({ barred: true, severed: false }, 4);
  const removal = { changes: [{ type: 'remove', member: 2 }], transition: 'auto', context: barring } as const;
  directory.applyConfigChange(removal, { ...config, voters: [1] });
  const decoded = MemberList.decode(directory.encode());
  assert.deepEqual([decoded.isBarred(1), decoded.isBarred(2), decoded.wasForced], [false, true, false]);
});
