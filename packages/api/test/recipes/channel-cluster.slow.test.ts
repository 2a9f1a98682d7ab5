/** Tests the promise of channels at three member processes, through faults and restores. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ClientStore, connect } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { EtcdServers, type ProcessMember, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { listen } from './channel-listener.js';

const PATIENT = { deadlineMs: 60_000 };

async function startCluster(t: TestContext) {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, members: 3 });
  const stores: ClientStore[] = [];
  t.after(async () => {
    await Promise.allSettled(stores.map((store) => store.close()));
    await servers.stop();
  });

  const storeAt = async (endpoints: readonly string[]): Promise<ClientStore> => {
    const store = await connect(endpoints);
    stores.push(store);
    return store;
  };
  return { servers, storeAt };
}

const statusAt = ({ client }: ClientStore) => client.call(SERVICES['etcdserverpb.Maintenance'].Status, {});

test('subscribers get each message once, in the same order, despite crashes, freezes and restarts', async (t) => {
  const { servers, storeAt } = await startCluster(t);
  const { endpoints, members } = servers;
  // Each member has a subscriber that can fail over, and one that must wait for it.
  const roaming = await Promise.all(endpoints.map((first) => storeAt([...new Set([first, ...endpoints])])));
  const pinned = await Promise.all(endpoints.map((only) => storeAt([only])));
  const subscribers = await Promise.all([...roaming, ...pinned].map((store) => listen(store, 'news')));

  const leader = (): Promise<ProcessMember> =>
    waitUntil(async () => {
      const statuses = await Promise.all(pinned.map(statusAt));
      return members[statuses.findIndex(({ header }) => statuses.every((one) => one.leader === header?.memberId))];
    });

  const calls: Promise<unknown>[] = [];
  const failures: unknown[] = [];
  let count = 0;
  const publishing = setInterval(() => {
    for (const [from, store] of roaming.entries()) {
      const call = store.channel('news').publish(`${from}:${count}`, PATIENT);
      calls.push(call.catch((error: unknown) => failures.push(error)));
    }
    count += 1;
  }, 10);
  const messagesReach = (some: typeof subscribers): Promise<unknown> =>
    Promise.all(some.flatMap((heard) => roaming.map((_, from) => heard(`${from}:${count + 5}`))));

  async function restart(member: ProcessMember, signal: NodeJS.Signals): Promise<void> {
    await member.kill(signal);
    await messagesReach(subscribers.slice(0, roaming.length));
    member.start();
    await messagesReach(subscribers);
  }

  try {
    await messagesReach(subscribers);
    await restart(await leader(), 'SIGKILL');

    const frozen = await leader();
    frozen.pause();
    await messagesReach(subscribers.slice(0, roaming.length));
    frozen.resume();
    await messagesReach(subscribers);

    for (const member of members) await restart(member, 'SIGTERM');
  } finally {
    clearInterval(publishing);
  }

  await Promise.all(calls);
  await roaming[0]?.channel('news').publish('end', PATIENT);
  const [first = [], ...others] = await Promise.all(subscribers.map((heard) => heard('end')));
  assert.deepEqual(failures, []);
  assert.equal(first.length, calls.length + 1);
  for (const other of others) assert.deepEqual(other, first);
  for (const from of roaming.keys()) {
    assert.deepEqual(
      first.filter((text) => text.startsWith(`${from}:`)),
      Array.from({ length: count }, (_, n) => `${from}:${n}`),
    );
  }
});

test('subscribers are notified of a gap after a restore, even if the cluster id is unchanged', async (t) => {
  const { servers, storeAt } = await startCluster(t);
  const [endpoint = ''] = servers.endpoints;
  const link = await Link.to(endpoint);
  t.after(() => link.close());
  const [publisher, early, late] = [
    await storeAt(servers.endpoints),
    await storeAt(servers.endpoints),
    await storeAt([link.endpoint]),
  ];

  const [news, file] = [publisher.channel('news'), path.join(servers.folder, 'saved.db')];
  await news.publish('saved');
  assert.equal((await quorate(['snapshot', 'save', file, '-e', endpoint], {})).err, '');

  // The new cluster id follows from the file, so a second restore of that file keeps it.
  for (const keepsId of [false, true]) {
    const [earlyHeard, lateHeard] = [await listen(early, 'news'), await listen(late, 'news')];
    await news.publish('unsaved');
    await Promise.all([earlyHeard('unsaved'), lateHeard('unsaved')]);
    const before = await statusAt(publisher);

    link.isSilent = true;
    await Promise.all(servers.members.map((member) => member.kill()));
    for (const [index, member] of servers.members.entries()) {
      const flags = ['name', 'data-dir', 'initial-cluster'].map((flag) => `--${flag}=${servers.flagsOf(index)[flag]}`);
      member.wipe();
      const { code, err } = await quorate(['snapshot', 'restore', file, ...flags, '--bump-revision=0'], {});
      assert.equal(code, 0, err);
      member.start();
    }

    // One subscriber returns while the store is behind its old revision, and the other once it is past that.
    await earlyHeard('gap');
    const missed = Array.from({ length: before.header?.revision ?? 0 }, (_, n) => String(n));
    for (const text of missed) await news.publish(text, PATIENT);
    assert.equal((await statusAt(publisher)).header?.clusterId === before.header?.clusterId, keepsId);
    link.isSilent = false;
    link.cut();
    await lateHeard('gap');

    await news.publish('end', PATIENT);
    assert.deepEqual(await earlyHeard('end'), ['unsaved', 'gap', ...missed, 'end']);
    assert.deepEqual(await lateHeard('end'), ['unsaved', 'gap', 'end']);
  }
});
