/**
 * Tests clusters configured with a static member list, as in etcd. Covers bootstrap, joining, lost data directories,
 * and recovering a cluster from its last remaining member.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { nodePlatform } from '@quorate/io/node';
import { encodePeerView, type FirstVoter } from '@quorate/replica';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { QueryListener } from '@quorate/transport/tcp';
import { SECTOR_MARKER } from '@quorate/wal';
import { type Member, type MemberStore, open, type StaticMember, StoreError, staticIds } from '../../src/index.js';
import type { ServedExecutor } from '../../src/serving.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-static-'));
after(() => rmSync(root, { recursive: true, force: true }));

/**
 * Ids computed by an earlier release. They must never change, because a cluster's initial members may run different
 * releases.
 */
const CLUSTER_ID = 3_764_072_658_132_413;
const MEMBER_IDS = [900_150_130_033_546, 4_346_866_036_667_896];

let clusters = 0;

/**
 * A group of members that run in this process. A member keeps its data directory when it is stopped. They follow the
 * rules of quorate-etcd, under which more can go wrong. listed-members.slow.test.ts tests those of open().
 */
class StaticMembers {
  readonly #members: StaticMember[];
  readonly #folder: string;
  readonly #open = new Map<string, Member>();
  /** The trace events of all members, as `name event`. */
  readonly events = new Set<string>();

  private constructor(members: StaticMember[]) {
    clusters += 1;
    this.#folder = path.join(root, `cluster${clusters}`);
    this.#members = members;
  }

  static async use(size: number, use: (members: StaticMembers) => Promise<void>): Promise<void> {
    const ports = await freePorts(size);
    const list = ports.map((port, i) => ({ name: `node${i + 1}`, peerUrls: [`http://127.0.0.1:${port}`] }));
    const members = new StaticMembers(list);
    try {
      await use(members);
    } finally {
      await Promise.all([...members.#open.values()].map((member) => member.close({ timeoutMs: 500 })));
    }
  }

  get list(): StaticMember[] {
    return this.#members;
  }

  async start(
    name: string,
    options: {
      state?: 'existing';
      force?: boolean;
      list?: StaticMember[];
      heartbeatMs?: number;
      electionMs?: number;
    } = {},
  ): Promise<Member> {
    const members = options.list ?? this.#members;
    const self = members.find((one) => one.name === name) as StaticMember;
    const address = (self.peerUrls[0] as string).slice('http://'.length);
    const member = await open({
      dir: path.join(this.#folder, name),
      name,
      peer: { listen: address, isLikeEtcd: true },
      clientUrls: [`http://${name}:2379`],
      clientAddress: `${name}:2379`,
      cluster: { token: 'a token', members, state: options.state ?? 'new' },
      forceNewCluster: options.force ?? false,
      heartbeatMs: options.heartbeatMs ?? 20,
      electionMs: options.electionMs ?? STEADY_ELECTION_MS,
      trace: { event: (event) => void this.events.add(`${name} ${event}`) },
    });
    this.#open.set(name, member);
    return member;
  }

  async startAll(): Promise<Member[]> {
    const members = await Promise.all(this.#members.map(({ name }) => this.start(name)));
    await Promise.all(members.map((member) => member.ready()));
    return members;
  }

  async stop(name: string): Promise<void> {
    await this.#open.get(name)?.close({ timeoutMs: 500 });
    this.#open.delete(name);
  }

  /** Reads the first leader's record of the voters from a member's log. */
  firstVoters(name: string): FirstVoter[] {
    const wal = path.join(this.#folder, name, 'wal');
    const log = readdirSync(wal).map((file) => readFileSync(path.join(wal, file), 'latin1'));
    const text = log.join('').replaceAll(String.fromCharCode(SECTOR_MARKER), '');
    return JSON.parse(/"firstVoters":(\[.*?\])/.exec(text)?.[1] ?? '[]');
  }

  wipe(name: string): void {
    rmSync(path.join(this.#folder, name), { recursive: true });
  }
}

/** Resolves when all members have published their names and URLs. */
async function published(member: Member, count: number): Promise<void> {
  const isPublished = (): boolean =>
    member.cluster.status().members.filter(({ clientUrls }) => clientUrls.length > 0).length === count;
  await waitUntil(isPublished, 'everybody has published itself');
}

describe('a new cluster', () => {
  it('accepts users and roles immediately, even if one of its three members has never started', () =>
    StaticMembers.use(3, async (members) => {
      const [first] = (await Promise.all([members.start('node1'), members.start('node2')])) as [MemberStore, Member];
      await first.ready();
      await first.auth.addUser('anna');
      await first.auth.addRole('early');
      const late = (await members.start('node3')) as MemberStore;
      await late.auth.addRole('late');
      assert.deepEqual(await late.auth.roles(), ['early', 'late']);
      assert.deepEqual(await late.auth.users(), ['anna']);
    }));
});

describe('unusual names and addresses', () => {
  it('a member recognizes its cluster even if the member names total more than 64 KiB', () =>
    StaticMembers.use(2, async (members) => {
      const [first] = (await members.startAll()) as [Member];
      for (const [n, port] of (await freePorts(7)).entries()) {
        await first.cluster.add({
          name: String(n).repeat(10_000),
          peerAddress: `127.0.0.1:${port}`,
          promoteWhenCaughtUp: false,
        });
      }
      await published(first, 2);
      await members.stop('node2');
      members.wipe('node2');
      await assert.rejects(members.start('node2'), /already been bootstrapped/);
    }));

  it('a member with a non-Latin-1 host name keeps running and replicating', () =>
    StaticMembers.use(2, async (members) => {
      const [first, second] = (await members.startAll()) as [Member, Member];
      await published(first, 2);
      // Write the host with full-width Unicode digits. It still resolves to 127.0.0.1.
      const url = String(members.list[1]?.peerUrls[0]).replace('127', '\uff11\uff12\uff17');
      await first.cluster.update(second.cluster.status().id, [url]);
      await second.kv.put('a', '1');
      await members.stop('node1');
      await (await members.start('node1')).ready();
      await second.kv.put('b', '2');
    }));
});

describe('static cluster ids', () => {
  const members = [
    { name: 'a', peerUrls: ['http://10.0.0.1:2380', 'http://10.0.0.1:7001'] },
    { name: 'b', peerUrls: ['http://10.0.0.2:2380'] },
  ];
  const ids = staticIds({ token: 't', members });

  it('[M5] the ids are stable across releases and independent of the order of the member list', () => {
    const turned = members.map((one) => ({ ...one, peerUrls: one.peerUrls.toReversed() })).toReversed();
    assert.deepEqual(staticIds({ token: 't', members: turned }), ids);
    assert.deepEqual([ids.clusterId, ...ids.members.map(({ id }) => id)], [CLUSTER_ID, ...MEMBER_IDS]);
  });

  it('the ids depend on the cluster token, the member names and the peer URLs', () => {
    assert.notEqual(staticIds({ token: 'u', members }).clusterId, ids.clusterId);
    const renamed = staticIds({ token: 't', members: members.map((one) => ({ ...one, name: `${one.name}x` })) });
    assert.notEqual(renamed.clusterId, ids.clusterId);
    assert.deepEqual(
      renamed.members.map(({ id }) => id),
      ids.members.map(({ id }) => id),
    );
  });

  it('invalid or duplicate peer URLs are rejected', () => {
    assert.throws(() => staticIds({ token: 't', members: [{ name: 'a', peerUrls: ['unix://x:1'] }] }), StoreError);
    const twice = ['a', 'b'].map((name) => ({ name, peerUrls: ['http://x:1'] }));
    assert.throws(() => staticIds({ token: 't', members: twice }), /same peer URLs/);
  });
});

describe('static clusters', () => {
  it('the cluster bootstraps when all members start at the same time', () =>
    StaticMembers.use(3, async (cluster) => {
      const members = await cluster.startAll();
      await members[0]?.kv.put('key', 'value');
      for (const member of members) {
        assert.equal((await member.kv.get('key'))?.value.toString(), 'value');
        await published(member, 3);
      }
      const { clusterId, members: ids } = staticIds({ token: 'a token', members: cluster.list });
      const shown = members.map((member) => member.cluster.status());
      assert.deepEqual(new Set(shown.map((status) => status.clusterId)), new Set([clusterId]));
      assert.deepEqual(
        shown[0]?.members.map(({ id, name, peerUrls, clientUrls, voter }) => ({
          id,
          name,
          peerUrls,
          clientUrls,
          voter,
        })),
        ids.map((member) => ({ ...member, clientUrls: [`http://${member.name}:2379`], voter: true })),
      );
    }));

  it('the first leader is elected without waiting for an election timeout', () =>
    StaticMembers.use(3, async (cluster) => {
      // The members campaign one heartbeat apart. If a slow sync took longer than that, they could split their votes.
      const options = { heartbeatMs: 500, electionMs: 60_000 };
      const members = await Promise.all(cluster.list.map(({ name }) => cluster.start(name, options)));
      await waitUntil(() => members.every((member) => member.cluster.status().leaderId !== 0), 'all know a leader');
    }));

  it('a member can join late after a majority has bootstrapped the cluster', () =>
    StaticMembers.use(3, async (cluster) => {
      const [first] = await Promise.all([cluster.start('node1'), cluster.start('node2')]);
      await first.ready();
      for (let i = 0; i < 20; i += 1) await first.kv.put(`key${i}`, 'value');
      const third = await cluster.start('node3');
      await third.ready();
      assert.equal((await third.kv.get('key19'))?.value.toString(), 'value');
      await published(third, 3);
    }));

  it('isRemoved() distinguishes a removed member from a learner', () =>
    StaticMembers.use(3, async (cluster) => {
      const members = await cluster.startAll();
      const follower = members.find((member) => member.cluster.status().role === 'follower') as Member;
      const executor = follower.executor as ServedExecutor;
      assert.equal(executor.isRemoved?.(), false);
      await follower.cluster.remove(follower.cluster.status().id);
      await follower.stopped;
      // A member that learns of its removal only from refused connections stops as a voter.
      assert.equal(executor.isRemoved?.(), executor.isLearner());
    }));

  it('a static cluster can consist of a single member', () =>
    StaticMembers.use(1, async (cluster) => {
      const [member] = await cluster.startAll();
      await member?.kv.put('key', 'value');
      await cluster.stop('node1');
      const again = await cluster.start('node1');
      assert.equal((await again.kv.get('key'))?.value.toString(), 'value');
    }));

  it('[M9] the first log entry records the data directory ids of the founding members', () =>
    StaticMembers.use(3, async (cluster) => {
      const majority = await Promise.all([cluster.start('node1'), cluster.start('node2')]);
      await majority[0].kv.put('key', 'value');
      const ids = majority.map((member) => member.cluster.status().id);
      await cluster.stop('node1');
      const recorded = cluster.firstVoters('node1').filter(({ mark }) => mark !== undefined);
      assert.deepEqual(new Set(recorded.map(({ id }) => id)), new Set(ids));
    }));

  it('[M9] an old member is isolated after the other members are wiped and form a new cluster', () =>
    StaticMembers.use(3, async (cluster) => {
      const all = await cluster.startAll();
      await all[2]?.kv.put('old', 'value');
      await published(all[2] as Member, 3);
      for (const name of ['node3', 'node1', 'node2']) await cluster.stop(name);
      for (const name of ['node1', 'node2']) cluster.wipe(name);
      const again = await Promise.all([cluster.start('node1'), cluster.start('node2')]);
      await again[0].kv.put('new', 'value');
      for (const member of again) await published(member, 2);

      const survivor = await cluster.start('node3');
      await assert.rejects(survivor.kv.get('old', { signal: AbortSignal.timeout(1_500) }), { code: 'cancelled' });
      assert.equal(survivor.cluster.status().leaderId, 0);
      assert.equal((await survivor.kv.get('old', { consistency: 'serializable' }))?.value.toString(), 'value');
      assert.equal((await again[1].kv.get('new'))?.value.toString(), 'value');
    }));

  it('[M4] a wiped and re-bootstrapped member stops when a former peer connects to it', () =>
    StaticMembers.use(3, async (cluster) => {
      await published((await cluster.startAll())[2] as Member, 3);
      for (const name of ['node3', 'node1', 'node2']) await cluster.stop(name);
      for (const name of ['node1', 'node2']) cluster.wipe(name);
      // node2 only answers queries. A real member would help node1 to confirm its new directory before node3 dials.
      const { clusterId, members } = staticIds({ token: 'a token', members: cluster.list });
      const { id: memberId = 0, peerUrls = [] } = members.find(({ name }) => name === 'node2') ?? {};
      const view = encodePeerView({ isMember: false, clusterId, memberId, members: [], isRemoved: false });
      const empty = new QueryListener(nodePlatform, () => view);
      await empty.listen({ host: '127.0.0.1', port: Number(new URL(peerUrls[0] ?? '').port) });
      const starting = cluster.start('node1');
      await Promise.allSettled([starting]);
      await empty.close();
      const first = await starting;
      await cluster.start('node3');
      assert.match(String(await first.stopped), /already been bootstrapped, from another data directory/);
    }));

  it('[M9] a newly added member does not connect to a member of the previous cluster', () =>
    StaticMembers.use(4, async (cluster) => {
      const list = cluster.list.slice(0, 3);
      const start = (...names: string[]): Promise<Member[]> =>
        Promise.all(names.map((name) => cluster.start(name, { list })));
      await published((await start('node1', 'node2', 'node3'))[2] as Member, 3);
      for (const name of ['node3', 'node1', 'node2']) await cluster.stop(name);
      for (const name of ['node1', 'node2']) cluster.wipe(name);
      const again = await start('node1', 'node2');
      for (const member of again) await published(member, 2);
      const [survivor] = (await start('node3')) as [Member];

      const { peerUrls } = cluster.list[3] as StaticMember;
      await again[0]?.cluster.add({ peerUrls, isLearner: true });
      const added = await cluster.start('node4', { state: 'existing' });
      await published(added, 3);
      // An open connection would carry the new log to node3 as soon as node4 leads.
      const isApart = (): boolean =>
        added.metrics().peers?.filter((peer) => peer.isConnected).length === 2 &&
        survivor.metrics().peers?.some((peer) => peer.isConnected) === false;
      await waitUntil(isApart, 'node4 is connected to node1 and node2 only');
    }));

  it('[M9] a member of the previous cluster stays isolated even if it had removed its peers', () =>
    StaticMembers.use(3, async (cluster) => {
      const [, old] = await Promise.all([cluster.start('node1'), cluster.start('node3')]);
      await published(old, 2);
      for (const name of ['node1', 'node3']) await cluster.stop(name);
      // Forcing is the shortest way to a log without node1 and node2.
      const forced = await cluster.start('node3', { force: true });
      await forced.kv.put('old', 'value');
      assert.equal(forced.cluster.status().members.length, 1);
      await cluster.stop('node3');

      cluster.wipe('node1');
      const again = await Promise.all([cluster.start('node1'), cluster.start('node2')]);
      for (const member of again) await published(member, 2);
      await cluster.stop('node1');
      await cluster.start('node3');
      await waitUntil(() => cluster.events.has('node3 network.other-cluster'), 'node2 is refused as another history');
    }));

  it('[M9] a wiped member that formed its own cluster stops when a former peer connects to it', () =>
    StaticMembers.use(2, async (cluster) => {
      const [one, two] = cluster.list as [StaticMember, StaticMember];
      const first = await cluster.start('node1', { list: [one] });
      await published(first, 1);
      await first.cluster.add({ peerUrls: two.peerUrls });
      await published(await cluster.start('node2', { state: 'existing' }), 2);
      for (const name of ['node2', 'node1']) await cluster.stop(name);
      cluster.wipe('node1');
      const again = await cluster.start('node1', { list: [one] });
      await published(again, 1);
      let reason: unknown;
      void again.stopped.then((given) => (reason = given));
      await cluster.start('node2');
      await waitUntil(() => reason !== undefined, 'the empty member has stopped');
      assert.match(String(reason), /belongs to this cluster and is unknown to member/);
    }));

  it('[M4] a member that lost its data directory is rejected until it is removed and added again', () =>
    StaticMembers.use(3, async (cluster) => {
      const [first] = (await cluster.startAll()) as [Member, Member, Member];
      await first.kv.put('key', 'value');
      await published(first, 3);
      const lost = staticIds({ token: 'a token', members: cluster.list }).members.find(({ name }) => name === 'node3');
      await cluster.stop('node3');
      cluster.wipe('node3');
      await assert.rejects(cluster.start('node3'), /has already been bootstrapped/);
      await first.cluster.remove(lost?.id as number);
      await assert.rejects(cluster.start('node3'), /permanently removed/);
      const added = await first.cluster.add({ peerUrls: lost?.peerUrls ?? [] });
      assert.equal(added.members.find(({ id }) => id === added.memberId)?.name, '');
      const again = await cluster.start('node3', { state: 'existing' });
      await again.ready();
      assert.equal((await again.kv.get('key'))?.value.toString(), 'value');
      assert.equal(again.cluster.status().id, added.memberId);
      await published(first, 3);
      // The member restarts with its bootstrap options, but the existing data directory takes precedence.
      await cluster.stop('node3');
      const restarted = await cluster.start('node3');
      assert.equal(restarted.cluster.status().id, added.memberId);
    }));

  it('a joining member is rejected if its peer URLs are not in the member list', () =>
    StaticMembers.use(2, async (cluster) => {
      const [one] = cluster.list as [StaticMember];
      const first = await cluster.start('node1', { list: [one] });
      await first.ready();
      await assert.rejects(cluster.start('node2', { state: 'existing' }), /error validating peerURLs: no member/);
      assert.equal(first.cluster.status().members.length, 1);
    }));

  it('forceNewCluster creates a single-member cluster that keeps all data', () =>
    StaticMembers.use(3, async (cluster) => {
      const members = await cluster.startAll();
      for (let i = 0; i < 20; i += 1) await members[i % 3]?.kv.put(`key${i}`, 'value');
      await published(members[0] as Member, 3);
      await members[0]?.kv.get('key1');
      for (const { name } of cluster.list) await cluster.stop(name);
      const left = await cluster.start('node1', { force: true });
      await left.ready();
      assert.equal((await left.kv.range({ keysOnly: true })).count, 20);
      const { members: now, clusterId } = left.cluster.status();
      assert.deepEqual(
        now.map(({ name }) => name),
        ['node1'],
      );
      // The `force` option makes a member the only one in its cluster. This member already is, so the option must have
      // no effect.
      for (const force of [true, false]) {
        await cluster.stop('node1');
        const again = await cluster.start('node1', { force });
        await again.kv.put('more', 'x');
        assert.equal(again.cluster.status().clusterId, clusterId);
        assert.equal(again.cluster.status().members.length, 1);
      }
      // A removed member waits for sixty election timeouts before it believes a minority.
      const former = await cluster.start('node2', { electionMs: 100 });
      const reason = await former.stopped;
      assert.equal(reason instanceof StoreError && reason.code, 'removed');
    }));

  it('[M7] the remaining members keep running after one member restarts with forceNewCluster', () =>
    StaticMembers.use(3, async (cluster) => {
      const [, second, third] = (await cluster.startAll()) as [Member, Member, Member];
      await published(second, 3);
      await cluster.stop('node1');
      const severed = await cluster.start('node1', { force: true });
      await severed.kv.put('of', 'node1');
      // The other two members still regard node1 as a peer, and contact it at least once per second. Wait long enough
      // for that to happen.
      await waitUntil(() => second.cluster.status().leaderId !== 0, 'the others have a leader');
      await delay(1_500);
      await third.kv.put('of', 'the others');
      for (const name of ['node2', 'node3']) await cluster.stop(name);
      const again = await cluster.start('node2');
      await delay(1_500);
      await cluster.start('node3');
      await again.ready();
      assert.equal((await again.kv.get('of'))?.value.toString(), 'the others');
      assert.equal((await severed.kv.get('of'))?.value.toString(), 'node1');
    }));

  it('members reconnect to a peer whose URLs have changed', () =>
    StaticMembers.use(3, async (cluster) => {
      const [first] = (await cluster.startAll()) as [Member];
      await published(first, 3);
      const moved = first.cluster.status().members.find(({ name }) => name === 'node3');
      const [port = 0] = await freePorts(1);
      const peerUrls = [`http://127.0.0.1:${port}`];
      await first.cluster.update(moved?.id as number, peerUrls);
      await cluster.stop('node3');
      const list = cluster.list.map((one) => (one.name === 'node3' ? { ...one, peerUrls } : one));
      const again = await cluster.start('node3', { list });
      await again.ready();
      await first.kv.put('key', 'value');
      assert.equal((await again.kv.get('key'))?.value.toString(), 'value');
      assert.deepEqual(again.cluster.status().members.find(({ name }) => name === 'node3')?.peerUrls, peerUrls);
    }));
});
