/**
 * Tests the chart against a real API server, scheduler and controller manager. No container runs: `make test-kubelet`
 * does that.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { shareOf } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { frozenVersions, unpack } from '@quorate/testkit/releases/frozen';
import { CHART_README } from '../common/example-cluster.js';
import { ControlPlane } from './control-plane.js';
import { Namespace } from './namespace.js';
import { CHART, DEPLOY } from './tools.js';

const RESTARTING = 'podAnnotations.changed=once';
const OLD_CHARTS = frozenVersions('chart');
const skip = skipWithout('kube-apiserver') || skipWithout('helm') || skipWithout('go');
let folder: string;
let plane: ControlPlane;

/** Returns a namespace with nodes of its own, which have these zones. */
async function open(t: TestContext, zones: readonly string[] = ['']): Promise<Namespace> {
  const space = await Namespace.create(plane, zones);
  t.after(() => space.close());
  return space;
}

async function installed(t: TestContext, values = '', zones?: readonly string[]): Promise<Namespace> {
  const space = await open(t, zones);
  await space.install(values);
  await space.settle();
  return space;
}

async function nodesOf(space: Namespace): Promise<readonly number[]> {
  return (await space.pods()).map(({ spec }) => Number(spec.nodeName?.at(-1))).toSorted((one, other) => one - other);
}

function placement(): void {
  for (const zone of ['', 'a']) {
    it(`each member is scheduled on a separate node even if node capacities differ (${zone ? 'in one zone' : 'without zones'})`, async (t) => {
      assert.deepEqual(await nodesOf(await installed(t, '', [zone, zone, zone])), [0, 1, 2]);
    });
  }

  it('members are spread across all availability zones', async (t) => {
    const zones = ['a', 'a', 'a', 'b', 'c'];
    const used = (await nodesOf(await installed(t, '', zones))).map((node) => zones[node]);
    assert.deepEqual(used, ['a', 'b', 'c']);
  });

  it('with hard anti-affinity, a pod stays pending if every node already runs a member', async (t) => {
    const space = await open(t, ['', '']);
    await space.install('podAntiAffinityPreset=hard');
    await space.settle(2);
    const isExplained = async (): Promise<boolean> =>
      JSON.stringify(await space.pods()).includes('anti-affinity rules');
    await plane.until(isExplained, 'the scheduler refuses the third pod');
  });
}

function scaling(): void {
  it('changing the replica count does not restart the remaining pods', async (t) => {
    const space = await installed(t);
    const [first] = await space.podIds();
    for (const replicas of [7, 1, 3]) {
      await space.upgrade(`replicaCount=${replicas}`);
      await space.settle();
      const ids = await space.podIds();
      assert.deepEqual([ids.length, ids[0]], [replicas, first]);
    }
  });

  it('scaling down is rejected if the cluster would lose its quorum', async (t) => {
    const space = await installed(t, 'replicaCount=5');
    await assert.rejects(space.upgrade(`replicaCount=3,${RESTARTING}`), /would restart while others leave/);
    space.broken.add('quorate-0');
    await space.settle(4);
    await assert.rejects(space.upgrade('replicaCount=2'), /would leave no majority \(not ready: quorate-0\)/);
    await space.upgrade('replicaCount=3');
    await space.upgrade('replicaCount=0');
    await space.upgrade(RESTARTING);
    await assert.rejects(space.upgrade('replicaCount=1'), /stopped with 3 members/);
    await space.upgrade('replicaCount=3');
  });

  it('"helm upgrade" recreates a deleted RBAC role', async (t) => {
    const space = await installed(t);
    await space.shell('kubectl delete role,rolebinding quorate');
    await space.upgrade('replicaCount=1');
    const asPod = `kubectl get statefulset quorate --as system:serviceaccount:${space.name}:quorate`;
    await plane.until(() => space.shell(asPod), 'the pods may read their StatefulSet');
  });

  it('scaling down to one replica is rejected while no pod is ready', async (t) => {
    const space = await installed(t);
    space.broken.add('quorate-0').add('quorate-1').add('quorate-2');
    await space.settle(0);
    await assert.rejects(space.upgrade('replicaCount=1'), /No pod is ready/);
    await space.upgrade('replicaCount=0');
  });

  it('Helm can still change the replica count after a manual "kubectl scale"', async (t) => {
    const space = await installed(t);
    await space.shell('kubectl scale statefulset quorate --replicas 5');
    await space.settle();
    await space.upgrade('replicaCount=4', '--force-conflicts');
    await space.settle(4);
  });
}

function upgrades(): void {
  it('enabling backups binds their volume, so that a later "helm upgrade --wait" ends', async (t) => {
    const space = await installed(t);
    await space.follow('Backup files in Kubernetes', 1, 'backup');
    const isBound = async (): Promise<boolean> =>
      (await space.field('pvc/quorate-backup', '.status.phase')) === 'Bound';
    await plane.until(isBound, 'the volume of the backups is bound');
    await space.upgrade('image.tag=next', '--wait');
    // The schedule may have started a job meanwhile.
    assert.doesNotMatch(await space.shell('kubectl get jobs --output name'), /first-backup/);
  });

  it('an upgrade does not restart healthy pods while another pod is down', async (t) => {
    const space = await installed(t);
    const [, ...healthy] = await space.podIds();
    space.broken.add('quorate-0');
    await space.settle(2);
    await assert.rejects(space.upgrade(RESTARTING), /which the majority needs \(not ready: quorate-0\)/);
    await space.upgrade('liveSettings.QUORATE_LOG_LEVEL=debug');
    await space.follow('Upgrade while a pod is down', 1);
    space.broken.clear();
    await space.settle(3);
    assert.deepEqual((await space.podIds()).slice(1), healthy);
    await space.follow('Upgrade while a pod is down', 2);
    await space.settle();
    assert.equal(await space.field('pod/quorate-1', '.spec.containers[0].resources.limits.memory'), '8Gi');
  });

  it('an upgrade that leaves a pod unschedulable can be reverted', async (t) => {
    const space = await installed(t);
    await space.upgrade('resources.requests.cpu=1000');
    await space.settle(2);
    await space.upgrade('resources.requests.cpu=100m', '--wait');
    await space.settle();
  });

  it('an upgrade that changes the volume size or storage class is rejected', async (t) => {
    const space = await installed(t, 'persistence.size=8192Mi');
    const ids = await space.podIds();
    await space.upgrade('');
    for (const value of ['size=16Gi', 'storageClass=fast']) {
      await assert.rejects(space.upgrade(`persistence.${value}`), /--cascade=orphan/);
    }
    for (const step of [1, 2]) await space.follow('Change the volumes', step, CHART_README);
    await space.settle();
    assert.deepEqual(await space.podIds(), ids);
    assert.equal(await space.field('pvc/data-quorate-2', '.spec.resources.requests.storage'), '16Gi');
  });

  for (const version of shareOf(OLD_CHARTS)) {
    it(`upgrading from chart ${version} preserves Helm values, volumes and secrets`, async (t) => {
      const space = await open(t);
      unpack('chart', version, path.join(folder, version));
      await space.install('tls.generate=true,auth.enabled=true,backup.enabled=true', path.join(folder, version));
      await space.settle();
      const kept = (): Promise<string> =>
        space.field('secret/quorate-{auth,ca,tls} pvc/data-quorate-{0,1,2}', '.items[*].data}{.items[*].metadata.uid');
      const old = await kept();
      await space.follow('Upgrade', 0);
      await space.settle();
      assert.equal(await kept(), old);
      assert.match(await space.field('pod/quorate-0', '.spec.affinity'), /podAntiAffinity/);
      assert.equal(await space.field('serviceaccount/quorate', '.metadata.name'), 'quorate');
    });
  }

  for (const version of shareOf(OLD_CHARTS, 1)) {
    it(`an open release of chart ${version} is upgraded only with trustedNetwork`, async (t) => {
      const space = await open(t);
      const chart = path.join(folder, `open-${version}`);
      unpack('chart', version, chart);
      // A chart that knows trustedNetwork installs no open release without it, so the upgrade takes the value away.
      const isKnown = readFileSync(path.join(chart, 'values.yaml'), 'utf8').includes('trustedNetwork:');
      await space.install(`persistence.enabled=false${isKnown ? ',trustedNetwork=true' : ''}`, chart);
      await space.settle();
      await assert.rejects(
        space.upgrade(isKnown ? 'trustedNetwork=false' : ''),
        /Set trustedNetwork=true to upgrade it as it is/,
      );
      await space.upgrade('trustedNetwork=true');
      await space.settle();
    });
  }
}

async function drains(t: TestContext): Promise<void> {
  const space = await installed(t);
  const evict = (name: string): Promise<string> =>
    plane.call('POST', `/api/v1/namespaces/${space.name}/pods/${name}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name },
    });
  const budgetCounts = (healthy: string): Promise<boolean> =>
    plane.until(async () => (await space.field('pdb/quorate', '.status.currentHealthy')) === healthy, 'the budget');
  await budgetCounts('3');
  space.broken.add('quorate-0');
  await budgetCounts('2');
  await assert.rejects(evict('quorate-1'), /disruption budget/);
  space.broken.add('quorate-1').add('quorate-2');
  await budgetCounts('0');
  await evict('quorate-1');
}

/**
 * Lets the manual's steps write their files to a new directory, in which `survivor` is named. No container runs, so
 * `kubectl exec` always prints a copy of a data directory.
 */
function nameSurvivor(space: Namespace, survivor: string): void {
  const home = mkdtempSync(path.join(folder, 'home-'));
  symlinkSync(DEPLOY, path.join(home, 'deploy'));
  mkdirSync(path.join(home, 'member', 'wal'), { recursive: true });
  writeFileSync(path.join(home, 'member', 'wal', '1.log'), '');
  space.preamble = `cd '${home}'; SURVIVOR='${survivor}'
    kubectl() { if [ "$1" = exec ]; then tar -c member; else command kubectl --namespace ${space.name} "$@"; fi; }`;
}

async function losesQuorum(space: Namespace): Promise<void> {
  space.broken.add('quorate-0').add('quorate-1').add('quorate-2');
  await space.settle(0);
}

async function restores(t: TestContext): Promise<void> {
  const space = await installed(
    t,
    'persistence.size=2Gi,backup.enabled=true,persistence.retentionPolicy.whenScaled=Delete',
  );
  const follow = (step: number): Promise<string> =>
    space.follow('Restore a backup file in Kubernetes', step, 'restoring');
  const before = await volumeIds(space);
  nameSurvivor(space, 'none');
  await losesQuorum(space);
  await assert.rejects(follow(2), /condition not met/);
  await space.upgrade('persistence.retentionPolicy.whenScaled=Retain');

  for (const step of [2, 3]) await follow(step);
  assert.deepEqual(await keptVolumes(space, before), [false, true, true]);
  space.broken.clear();
  // Step 4 reads the pod's log, which needs a kubelet.
  await follow(5);
  assert.deepEqual(await keptVolumes(space, before), [false, false, false]);
  assert.equal(await space.field('pvc/data-quorate-0', '.spec.resources.requests.storage'), '2Gi');

  const volumes = await volumeIds(space);
  await assert.rejects(follow(2), /condition not met/);
  await assert.rejects(follow(5), /not found/);
  await space.upgrade('replicaCount=0');
  await assert.rejects(follow(3), /already exists/);
  assert.deepEqual(await volumeIds(space), volumes);
  assert.equal(await space.field('pvc/quorate-backup', '.metadata.deletionTimestamp'), '');
}

async function restoresLatest(t: TestContext): Promise<void> {
  const space = await installed(t, 'continuousBackup.url=s3://bucket/quorate,continuousBackup.keySecret=keys');
  const follow = (step: number): Promise<string> =>
    space.follow('Restore the latest state in Kubernetes', step, 'restoring');
  await assert.rejects(follow(1), /condition not met/);

  await losesQuorum(space);
  await follow(1);
  space.broken.clear();
  await space.settle();
  assert.match(await space.field('pod/quorate-0', '.spec.containers[0].env'), /"QUORATE_RESTORE","value":"required"/);
  await follow(2);
}

/** Says for each member whether it still has its volume. Waits for the claims that the StatefulSet creates again. */
async function keptVolumes(space: Namespace, before: readonly string[]): Promise<readonly boolean[]> {
  const after = await plane.until(async () => {
    const ids = await volumeIds(space).catch(() => []);
    return ids.length === 3 && ids;
  }, 'each member has a claim');
  return after.map((id) => before.includes(id));
}

/** A claim that is being deleted has a further word. */
async function volumeIds(space: Namespace): Promise<string[]> {
  const fields = '.items[*].metadata.uid} {.items[*].metadata.deletionTimestamp';
  return (await space.field('pvc/data-quorate-{0,1,2}', fields)).trim().split(' ');
}

async function forces(t: TestContext): Promise<void> {
  const space = await installed(t);
  const follow = (step: number): Promise<string> => space.follow('Force the survivor', step, 'restoring');
  const args = (): Promise<string> => space.field('pod/quorate-0', '.spec.containers[0].args');
  const before = await volumeIds(space);
  nameSurvivor(space, 'quorate-0');
  await assert.rejects(follow(2), /condition not met/);

  await losesQuorum(space);
  for (const mistake of ['', 'quorate-7']) {
    nameSurvivor(space, mistake);
    for (const step of [2, 4]) await assert.rejects(follow(step));
  }
  assert.deepEqual(await volumeIds(space), before);

  nameSurvivor(space, 'quorate-0');
  await assert.rejects(follow(4));
  await follow(2);
  assert.deepEqual(await keptVolumes(space, before), [true, false, false]);
  await plane.until(async () => (await space.pods()).length === 3, 'the pods are back');
  const after = await volumeIds(space);

  await follow(4);
  space.broken.clear();
  await space.settle(3);
  assert.match(await args(), /--force-new-cluster/);

  for (const step of [5, 5]) await follow(step);
  await space.settle();
  // The copy of the first time is not in this directory, so only the ready pods stop the step.
  nameSurvivor(space, 'quorate-0');
  for (const step of [2, 4]) await assert.rejects(follow(step));
  assert.equal(await args(), '["serve"]');
  assert.deepEqual(await volumeIds(space), after);
}

async function addsUsers(t: TestContext): Promise<void> {
  const space = await installed(t, 'persistence.enabled=false');
  await assert.rejects(space.upgrade('auth.enabled=true'), /Add QUORATE_JOIN_TOKEN_PROOF=optional/);
  for (const step of [1, 2]) await space.follow('Add users', step, CHART_README);
  const env = await space.field('pod/quorate-0', '.spec.containers[0].env[*].name');
  assert.match(env, /QUORATE_ROOT_PASSWORD_FILE QUORATE_JOIN_TOKEN_FILE/);
  assert.doesNotMatch(env, /TRUSTED_NETWORK|PROOF/);
}

async function installsByManual(t: TestContext): Promise<void> {
  const space = await open(t);
  await space.follow('Install', 2);
  assert.match(await space.field('secret/quorate-auth', '.data'), /join-token.*root-password/);
}

async function installsWithoutHelm(t: TestContext): Promise<void> {
  const space = await open(t);
  for (const step of [1, 2]) await space.follow('Without Helm', step);
  const secret = await space.field('pod/quorate-0', '.spec.volumes[*].secret.secretName');
  assert.match(await space.field(`secret/${secret}`, '.data'), /join-token.*root-password/);
}

async function servesAsDependency(t: TestContext): Promise<void> {
  const space = await open(t);
  const parent = path.join(folder, 'shop');
  cpSync(CHART, path.join(parent, 'charts', 'quorate'), { recursive: true });
  const dependencies = [{ name: 'quorate', version: '*', condition: 'quorate.enabled' }];
  const chart = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies };
  writeFileSync(path.join(parent, 'Chart.yaml'), JSON.stringify(chart));
  await space.install('quorate.enabled=true,quorate.trustedNetwork=true,global.team=shop', parent);
  await space.settle();
  await space.shell(`helm upgrade quorate '${parent}' --set quorate.enabled=false`);
  assert.equal(await space.shell('kubectl get statefulsets --output name'), '');
}

async function takesUsualValues(t: TestContext): Promise<void> {
  const space = await open(t);
  const digest = `sha256:${'0'.repeat(64)}`;
  await space.shell('kubectl create serviceaccount mine');
  const values = [
    `commonLabels.team=shop,podLabels.team=shop,image.digest=${digest},serviceAccount.create=false,serviceAccount.name=mine`,
    'extraVolumes[0].name=audit,extraVolumes[0].emptyDir.medium=Memory',
    'extraVolumeMounts[0].name=audit,extraVolumeMounts[0].mountPath=/audit',
    'backup.enabled=true,backup.nodeSelector.pool=jobs,backup.tolerations[0].key=spot,backup.podAnnotations.mesh=none',
  ];
  await space.install(values.join());
  await space.settle();
  await space.shell('helm test quorate');
  const unlabelled = '--selector app.kubernetes.io/name=quorate,team!=shop --output name';
  assert.equal(await space.shell(`kubectl get all,configmaps,pdb,roles,networkpolicies ${unlabelled}`), '');
  const pod = await space.field('pod/quorate-0', '.spec');
  for (const text of [`"quorate@${digest}"`, '"serviceAccountName":"mine"', '"/audit"']) {
    assert.ok(pod.includes(text), text);
  }
  assert.match(await space.field('cronjob/quorate-backup', '.spec'), /"mesh":"none".*"pool":"jobs".*"key":"spot"/);
  await space.shell(`kubectl get statefulset quorate --as system:serviceaccount:${space.name}:mine`);
}

async function uninstallsQuietly(t: TestContext): Promise<void> {
  const space = await installed(t);
  const account = path.join(folder, 'account');
  mkdirSync(account);
  writeFileSync(path.join(account, 'ca.crt'), plane.certificate);
  const { hostname, port } = new URL(plane.url);
  const env = `KUBERNETES_SERVICE_HOST=${hostname} KUBERNETES_SERVICE_PORT=${port} POD_NAMESPACE=${space.name} POD_NAME=quorate-2`;
  const hook = `${env} '${process.execPath}' '${CHART}/files/leave.mjs' quorate '${account}' 2>&1`;
  const newToken = `kubectl create token quorate > '${account}/token'`;
  // The hook may come after the loss of its role, or after the loss of its account too.
  assert.equal(await space.shell(`${newToken}; kubectl delete rolebinding quorate >&2; ${hook}`), '');
  assert.equal(await space.shell(`${newToken}; helm uninstall quorate >&2; ${hook}`), '');
}

// The tests mostly wait for controllers, so a few run at once.
describe('Helm chart on Kubernetes', { skip, concurrency: 2 }, () => {
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-kubernetes-'));
    plane = new ControlPlane(folder);
    await plane.start();
    await plane.addVolumes(102 + 4 * OLD_CHARTS.length);
  });
  after(async () => {
    await plane.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  describe('pod scheduling', placement);
  describe('scaling', scaling);
  describe('upgrades', upgrades);
  it('a node drain is blocked only if it would break quorum', drains);
  it('a backup is restored into a volume of the configured size', restores);
  it('the pods restart to restore the continuous backup only if none is ready', restoresLatest);
  it('forcing a survivor keeps its volume, and repeated steps do not bring the flag back', forces);
  it('the manual installs a release with generated secrets', installsByManual);
  it('the manual installs kubernetes.yaml with the Secret that its pods mount', installsWithoutHelm);
  it('an open release gets its join token before it gets users', addsUsers);
  it('the chart works as a dependency of another chart', servesAsDependency);
  it('the chart supports the values that Helm charts commonly provide', takesUsualValues);
  it('no hook fails when the chart is uninstalled', uninstallsQuietly);
});
