/**
 * Tests that an embedded member repeats the writes of its owner and of its users. ../failover has the other failures.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { open } from '@quorate/member';
import { EtcdServers, type ProcessMember, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { VERSIONS } from '@quorate/transport/wire';
import { Counters } from '../common/counters.js';

const APP = { user: 'app', password: 'the password of app' };

it('calls to an embedded member do not fail when the leader is killed', async (t) => {
  const servers = await EtcdServers.create({ command: QUORATE_ETCD, members: 3 });
  const [own, leader, other] = servers.members as [ProcessMember, ProcessMember, ProcessMember];
  leader.start();
  other.start();
  const members = servers.members.map(({ name, peerAddress }) => ({ name, peerUrls: [`http://${peerAddress}`] }));
  const opening = open({
    dir: own.dataDirectory,
    name: own.name,
    peer: { listen: own.peerAddress },
    cluster: { token: 'etcd-cluster', state: 'new', members },
    auth: {
      rootPassword: APP.password,
      roles: [{ name: 'app', permissions: [{ access: 'readwrite', prefix: 'app/' }] }],
      users: [{ name: APP.user, password: APP.password, roles: ['app'] }],
    },
  });
  const running: Counters[] = [];
  t.after(async () => {
    await Promise.allSettled([...running.map((one) => one.stop()), opening.then((opened) => opened.close())]);
    await servers.stop();
  });
  const store = await opening;
  const { id = 0 } = (await store.cluster.members()).find(({ name }) => name === leader.name) ?? {};
  await waitUntil(async () => {
    await store.cluster.transferLeadership(id);
    const { leaderId, clusterVersion } = store.cluster.status();
    return leaderId === id && clusterVersion === VERSIONS.highest;
  }, 'another process leads');

  const kv = store.auth.kvOf(APP.user);
  // A user's Kv has no increment(), but the version of a key counts its puts.
  const ofUser = {
    increment: (key: string) => kv.put(key, '').then(async () => (await store.kv.get(key))?.version ?? 0),
  };
  await assert.rejects(kv.put('other', ''), { code: 'permission-denied' });
  running.push(new Counters(store.kv, 'owner/', 4), new Counters(ofUser, 'app/', 4));
  const goOn = (): Promise<unknown> => Promise.all(running.map((one) => one.goOn()));
  await goOn();
  await leader.kill('SIGKILL');
  await goOn();
  for (const { rejections, wrongSums } of running) assert.deepEqual([rejections, wrongSums], [[], []]);
});
