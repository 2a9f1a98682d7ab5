/** Tests that a program notices nothing when one of three members fails. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { Client, type ClientOptions, type ClientStore, connect } from '@quorate/client';
import { open } from '@quorate/replica';
import { VERSIONS } from '@quorate/replica/internal';
import { EtcdServers, ProcessCluster, type ProcessMember, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Counters } from './counters.js';
import { shortLivedCommand } from './support.js';

const APP = { user: 'app', password: 'the password of app' };
const urlOf = ({ address }: ProcessMember): string => `https://${address}`;

/** Each failure returns the step that brings the member back. */
const FAILURES: Readonly<Record<string, (member: ProcessMember) => Promise<() => void>>> = {
  kill: (member) => member.kill('SIGKILL').then(() => () => member.start()),
  stop: (member) => member.kill('SIGTERM').then(() => () => member.start()),
  freeze: (member) => Promise.resolve(member.pause()).then(() => () => member.resume()),
};

/** Starts three members with TLS and the user `app`. */
async function secureCluster(t: TestContext) {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-unnoticed-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const words = 'certificates node1 node2 node3 --client app --client root --host 127.0.0.1'.split(' ');
  assert.equal((await quorate([...words, '--dir', dir])).code, 0);
  const file = (name: string): Buffer => readFileSync(path.join(dir, name));
  const tls = (name: string) => ({ ca: file('ca.crt'), cert: file(`${name}.crt`), key: file(`${name}.key`) });
  const env = { QUORATE_TLS_DIR: dir, QUORATE_ROOT_CERTIFICATE: 'true' };
  const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
  const root = new Client({ endpoints: cluster.members.map(urlOf), tls: tls('root') });
  const stop = async (): Promise<void> => {
    await root.close();
    await Promise.all(cluster.members.map((member) => member.kill()));
    await cluster.stop();
  };
  for (const member of cluster.members) member.start();
  /** Resolves with the leader, once all three members vote and serve. */
  const leader = (): Promise<ProcessMember> =>
    cluster.waitFor(async () => {
      for (const member of cluster.members) await root.kv.get('a', { endpoint: urlOf(member) });
      const { leaderId } = await root.maintenance.status();
      const { members } = await root.cluster.members();
      if (members.some(({ isLearner }) => isLearner)) return undefined;
      return cluster.member(members.find(({ id }) => id === leaderId)?.name ?? '');
    }, 'all members serve');
  const addApp = async (): Promise<Omit<ClientOptions, 'endpoints'>> => {
    await root.auth.addRole('app');
    await root.auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
    await root.auth.addUser(APP.user, APP.password);
    await root.auth.grantRole(APP.user, 'app');
    return { tls: tls('app'), auth: APP };
  };
  return { members: cluster.members, leader, addApp, stop };
}

/** Starts what a program holds for long. The returned function checks that none of it was lost, and ends it. */
async function hold(store: ClientStore, at: string): Promise<(lastSum: number) => Promise<void>> {
  const ending = new AbortController();
  const { signal } = ending;
  const ended = once(signal, 'abort');
  const signals: AbortSignal[] = [];
  const lock = await store.lock(`${at}lock`);
  const leading = store.lead(`${at}election`, async (leadership) => {
    signals.push(leadership.signal);
    await ended;
    await store.kv.put(`${at}led`, '', { fence: leadership });
  });
  const queue = store.queue(`${at}jobs`);
  const { id } = await queue.add('long');
  const working = queue.work(async (_, job) => {
    signals.push(job.signal);
    await ended;
  });
  const versions: number[] = [];
  const watching = (async () => {
    const { revision } = await store.kv.put(`${at}start`, '');
    for await (const { keyValue } of store.watch({ key: `${at}sum/0`, startRevision: revision })) {
      versions.push(keyValue.version);
    }
  })();
  await waitUntil(async () => signals.length === 2 && (await store.kv.get(`${at}start`)), 'all has begun');
  return async (lastSum) => {
    await waitUntil(() => versions.length >= lastSum, 'the watch has all events');
    assert.deepEqual(
      versions,
      Array.from({ length: lastSum }, (_, index) => index + 1),
    );
    assert.deepEqual(
      [lock.signal, ...signals].map(({ aborted }) => aborted),
      [false, false, false],
    );
    await store.kv.put(`${at}locked`, '', { fence: lock });
    ending.abort();
    await leading;
    await waitUntil(async () => (await queue.get(id)) === undefined, 'the job is done');
    assert.equal(signals.length, 2);
    await Promise.all([store.close(), working, watching]);
  };
}

it('a client with TLS and a user loses no call, lock, leadership, job or event', async (t) => {
  const cluster = await secureCluster(t);
  t.after(cluster.stop);
  await cluster.leader();
  const app = await cluster.addApp();
  for (const [how, fail] of Object.entries(FAILURES)) {
    for (const role of ['leader', 'follower']) {
      await t.test(`${how} of the ${role} that it uses`, async (step) => {
        const leader = await cluster.leader();
        const order = [leader, ...cluster.members.filter((member) => member !== leader)];
        if (role === 'follower') order.reverse();
        const store = await connect({ endpoints: order.map(urlOf), ...app });
        const at = `app/${how}/${role}/`;
        step.after(() => store.close());
        const check = await hold(store, at);
        const counters = new Counters(store.kv, `${at}sum/`, 8);
        step.after(() => counters.stop());
        await counters.goOn();
        const bringBack = await fail(order[0] as ProcessMember);
        try {
          // Responses from before the failure may still arrive during the first wait.
          await counters.goOn();
          await counters.goOn();
          const [lastSum = 0] = await counters.stop();
          assert.deepEqual([counters.rejections, counters.wrongSums], [[], []]);
          await check(lastSum);
        } finally {
          bringBack();
        }
      });
    }
  }
});

it('an embedded member loses no call when its leader is killed', async (t) => {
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
