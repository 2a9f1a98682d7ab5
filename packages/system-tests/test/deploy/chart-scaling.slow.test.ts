/** Scales and kills the chart's pods while clients write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { membersOf, underLoad, writesGoOn } from '../common/support.js';
import { type Caller, callerWith } from './callers.js';
import { type Installed, withRelease } from './installed.js';
import { ON_LINUX } from './places.js';
import type { Pods } from './pods.js';
import { VALUES } from './release.js';

const FIVE = [...VALUES.plain, '--set', 'replicaCount=5,extraArgs[0]=--log-level=debug'];
/** The log line of a round that has found both other bootstrap members empty, and has still not bootstrapped. */
const OTHERS_ARE_EMPTY =
  /quorate-1\S+ this member has not joined a cluster.*quorate-2\S+ this member has not joined a cluster/;

/** Returns a caller with a token, so that a member does not hash the password for each client after each start. */
async function loggedIn({ credentials: { tls, rootPassword: password }, cluster }: Pods): Promise<Caller> {
  const body = { name: 'root', password };
  const answer = await cluster.member('quorate-0').call({ method: 'POST', path: '/v3/auth/authenticate', body });
  assert.ok(answer.kind === 'answer' && answer.status === 200, JSON.stringify(answer));
  return callerWith({ tls, token: (JSON.parse(answer.body) as { readonly token: string }).token });
}

/**
 * The leader refuses a removal while a member that the majority needs is stalled, and an election leaves its outcome
 * unknown.
 */
async function remove(pods: Pods, name: string): Promise<void> {
  const isRemoved = async (): Promise<boolean> => {
    const members = await membersOf(pods.cluster.member('quorate-4'));
    if (members.has(name)) await pods.exec('quorate-4', 'quorate', 'member', 'remove', name);
    return true;
  };
  await pods.cluster.waitFor(isRemoved, `${name} is removed`, 60_000);
}

async function survivesScalingAndLosses({ pods, upgrade }: Installed): Promise<void> {
  const clusterId = await pods.clusterId();
  // The scenario mostly waits for pods, and a faster load would only take their CPU time.
  const options = { call: await loggedIn(pods), thinkMs: 100 };
  await underLoad(
    pods.cluster,
    async (workload) => {
      await upgrade('--set', 'replicaCount=5');
      // Two of the first pods are removed, and then all three return empty. Only the Service leads them to the cluster.
      for (const name of ['quorate-0', 'quorate-1']) {
        pods.kill(name, { losesVolume: true, staysAway: true });
        await writesGoOn(pods.cluster, workload);
        await remove(pods, name);
      }
      pods.kill('quorate-2', { losesVolume: true, staysAway: true });
      await writesGoOn(pods.cluster, workload);
      pods.bringBack();
      await pods.settle();
      await upgrade('--set', 'replicaCount=1');
      await writesGoOn(pods.cluster, workload);
      // The pods return with the volumes of members that have left.
      await upgrade('--set', 'replicaCount=3');
      for (const name of pods.names) pods.kill(name, { losesVolume: name === 'quorate-1' });
      await Promise.all(pods.cluster.members.map(({ exited }) => exited));
      await pods.settle();
    },
    options,
  );
  assert.equal(await pods.clusterId(), clusterId);
}

async function waitsForLaterPods({ pods }: Installed): Promise<void> {
  const first = ['quorate-0', 'quorate-1', 'quorate-2'];
  for (const name of first) pods.kill(name, { losesVolume: true, staysAway: true });
  await pods.cluster.waitFor(() => pods.ready.length === 0, 'the Service has no pod');
  pods.bringBack();
  const founder = pods.cluster.member('quorate-0');
  const since = founder.logPosition;
  const hasWaited = (): boolean => founder.logLines(since).some((line) => OTHERS_ARE_EMPTY.test(line));
  await pods.cluster.waitFor(() => hasWaited() || pods.ready.length > 0, 'the first pods have met', 60_000);
  assert.deepEqual(pods.ready, []);
}

async function waitsForAbsentPods({ pods }: Installed): Promise<void> {
  const clusterId = await pods.clusterId();
  const first = ['quorate-0', 'quorate-1', 'quorate-2'];
  for (const name of pods.names) pods.kill(name, { losesVolume: first.includes(name), staysAway: true });
  await Promise.all(pods.cluster.members.map(({ exited }) => exited));
  const founder = pods.cluster.member('quorate-0');
  const since = founder.logPosition;
  pods.bringBack(first);

  const hasWaited = (): boolean => founder.logLines(since).filter((line) => OTHERS_ARE_EMPTY.test(line)).length > 1;
  await pods.cluster.waitFor(() => hasWaited() || pods.ready.length > 0, 'the first pods have met', 60_000);
  assert.deepEqual(pods.ready, []);

  pods.bringBack();
  const keepsCluster = async (): Promise<boolean> =>
    (await pods.cluster.member('quorate-4').status())?.clusterId === clusterId;
  await pods.cluster.waitFor(keepsCluster, 'the last pod is back with its data');
  assert.deepEqual(pods.ready, []);
}

test('three wiped pods of five do not bootstrap a new cluster while the other two are down', ON_LINUX, (t) =>
  withRelease(t, FIVE, waitsForAbsentPods),
);

test('pods with wiped volumes do not bootstrap a new cluster while the remaining pods lack a quorum', ON_LINUX, (t) =>
  withRelease(t, FIVE, waitsForLaterPods),
);

test('no write is lost during scaling, volume loss or pod crashes', ON_LINUX, (t) =>
  withRelease(t, VALUES['with TLS and users'], survivesScalingAndLosses),
);
