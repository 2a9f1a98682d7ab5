/** Tests what the Helm chart renders. The other chart-*.slow.test.ts run the result. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { settings as SETTINGS } from '@quorate/server/config';
import { MODES } from './callers.js';
import { type Container, Release, VALUES } from './release.js';
import { CHART, DEPLOY, ROOT, toolFor } from './tools.js';

const RENDERED = path.join(DEPLOY, 'kubernetes.yaml');
const OPEN = VALUES.plain;
const SECURE = VALUES['with TLS and users'];

/** Defines a test that gets a Kubernetes without any release. */
function helmTest(name: string, body: (release: Release) => Promise<void>): void {
  test(name, async (t: TestContext) => {
    const helm = toolFor(t, 'helm');
    if (helm === undefined) return;
    const release = await Release.open(helm);
    t.after(() => release.close());
    await body(release);
  });
}

function memberOf(release: Release): Container {
  return release.get('StatefulSet', 'quorate').spec.template.spec.containers[0];
}

function variableOf(release: Release, variable: string): string | undefined {
  return memberOf(release).env?.find(({ name }) => name === variable)?.value;
}

for (const mode of MODES) {
  test(`${mode}: the chart passes helm lint`, async (t) => {
    await toolFor(t, 'helm')?.run('lint', '--strict', CHART, ...VALUES[mode]);
  });
}

test('kubernetes.yaml matches the rendered chart', async (t) => {
  const flags = '--namespace quorate --skip-tests --set auth.enabled=true,auth.existingSecret=quorate-auth';
  const rendered = await toolFor(t, 'helm')?.run('template', 'quorate', CHART, ...flags.split(' '));
  if (rendered === undefined) return;
  const advice = `helm template quorate deploy/helm/quorate ${flags} > deploy/kubernetes.yaml`;
  assert.equal(readFileSync(RENDERED, 'utf8'), rendered, advice);
});

test('kubernetes.yaml has users and a join token, and holds no secret', () => {
  const text = readFileSync(RENDERED, 'utf8');
  for (const name of ['QUORATE_ROOT_PASSWORD_FILE', 'QUORATE_JOIN_TOKEN_FILE']) assert.ok(text.includes(name), name);
  assert.doesNotMatch(text, /QUORATE_TRUSTED_NETWORK|^kind: Secret$/m);
});

helmTest('the chart renders a release without users only if the network is declared as trusted', async (release) => {
  for (const values of ['replicaCount=3', 'tls.generate=true']) {
    await assert.rejects(release.install('--set', values), /Set auth\.enabled=true, or trustedNetwork=true/);
  }
  await release.install(...OPEN);
  assert.equal(variableOf(release, 'QUORATE_TRUSTED_NETWORK'), 'true');
  await assert.rejects(release.install(), /Set trustedNetwork=true to upgrade it as it is/);

  await release.install(...SECURE);
  assert.equal(variableOf(release, 'QUORATE_TRUSTED_NETWORK'), undefined);
  await assert.rejects(release.install('--set', 'replicaCount=5'), /has users.*Add --reuse-values/);
});

test('the chart generates no secret where Helm cannot see the installed ones', async (t) => {
  const helm = toolFor(t, 'helm');
  if (helm === undefined) return;
  const render = (values: string): Promise<string> => helm.run('template', CHART, '--set', values);
  await assert.rejects(render('auth.enabled=true'), /Supply your own in auth\.existingSecret/);
  await assert.rejects(render('trustedNetwork=true,tls.generate=true'), /own in tls\.clientSecret and tls\.peerSecret/);

  const given = 'auth.enabled=true,auth.rootPassword=a good password,auth.joinToken=the-token-of-all-members';
  assert.equal(await render(given), await render(given));
});

test('the files in deploy/ use the current version', () => {
  const { version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as { readonly version: string };
  const files = [
    'helm/quorate/Chart.yaml',
    'kubernetes.yaml',
    'compose/compose.yaml',
    'compose/backup.yaml',
    'restore.yaml',
  ];
  for (const file of files) {
    const text = readFileSync(path.join(DEPLOY, file), 'utf8');
    const named = [...text.matchAll(/(?:^appVersion: |quorate:)(\d+\.\d+\.\d+)/gm)].map(([, one]) => one);
    assert.deepEqual([...new Set(named)], [version], `deploy/${file}`);
  }
});

helmTest(
  'an upgrade keeps generated secrets, and reissues a certificate only if its host names change',
  async (release) => {
    const names = ['auth', 'ca', 'client', 'peer-tls', 'tls'];
    const secrets = (): unknown[] => names.map((name) => release.secret(`quorate-${name}`));
    await release.install(...SECURE);
    const installed = secrets();
    await release.install(...SECURE, '--set', 'replicaCount=5');
    assert.deepEqual(secrets(), installed);

    await release.install(...SECURE, '--set', 'tls.extraHosts={kv.example.org,192.0.2.7}');
    assert.deepEqual(secrets().slice(0, -1), installed.slice(0, -1));
    const certificate = new X509Certificate(release.secret('quorate-tls')['tls.crt'] ?? '');
    assert.ok(certificate.verify(new X509Certificate(release.secret('quorate-ca')['ca.crt'] ?? '').publicKey));
    assert.equal(certificate.checkIP('192.0.2.7'), '192.0.2.7');
    for (const host of ['kv.example.org', 'quorate.quorate.svc']) assert.equal(certificate.checkHost(host), host);
  },
);

helmTest('user-supplied secrets replace generated ones', async (release) => {
  await release.install(...SECURE, '--set', 'auth.existingSecret=mine,tls.clientSecret=front,tls.peerSecret=back');
  const { volumes } = release.get('StatefulSet', 'quorate').spec.template.spec;
  assert.deepEqual(
    volumes.flatMap(({ secret }) => secret?.secretName ?? []),
    ['front', 'back', 'mine'],
  );
  for (const name of ['quorate-auth', 'quorate-ca']) assert.equal(release.has('Secret', name), false);

  await release.install(
    '--set',
    'auth.enabled=true,auth.rootPassword=a good password,auth.joinToken=the-token-of-all-members',
  );
  assert.deepEqual(release.secret('quorate-auth'), {
    'root-password': 'a good password',
    'join-token': 'the-token-of-all-members',
  });
});

helmTest('the chart provides a default join token when only peer TLS is configured', async (release) => {
  await release.install(...OPEN, '--set', 'tls.peerSecret=back');
  assert.equal(variableOf(release, 'QUORATE_JOIN_TOKEN_FILE'), '/auth/join-token');
  assert.equal(variableOf(release, 'QUORATE_ROOT_PASSWORD_FILE'), undefined);
  await release.install(
    ...OPEN,
    '--set',
    'tls.peerSecret=back,extraEnvVars[0].name=QUORATE_JOIN_TOKEN,extraEnvVars[0].value=x',
  );
  assert.equal(variableOf(release, 'QUORATE_JOIN_TOKEN_FILE'), undefined);
});

helmTest('members get a join token if a further setting gives them users', async (release) => {
  await release.install(
    ...OPEN,
    '--set',
    'extraEnvVars[0].name=QUORATE_ROOT_PASSWORD_FILE,extraEnvVars[0].value=/mine',
  );
  assert.equal(variableOf(release, 'QUORATE_JOIN_TOKEN_FILE'), '/auth/join-token');
});

helmTest('members use the generated join token by default when authentication is enabled', async (release) => {
  const files = {
    'extraEnvVars[0].name=QUORATE_JOIN_TOKEN_PROOF,extraEnvVars[0].value=optional': '/auth/join-token',
    'extraArgs[0]=--join-token-proof=optional': '/auth/join-token',
    'extraArgs[0]=--join-token=the-token-of-all-members': undefined,
    'extraEnvVars[0].name=QUORATE_JOIN_TOKEN_FILE,extraEnvVars[0].value=/mine': '/mine',
  };
  for (const [values, file] of Object.entries(files)) {
    await release.install('--set', `auth.enabled=true,${values}`);
    assert.equal(variableOf(release, 'QUORATE_JOIN_TOKEN_FILE'), file, values);
  }
});

helmTest('the chart rejects values that would be ignored or would break every pod', async (release) => {
  const refused = {
    'auth.rootPassword=a good password': /no effect without auth\.enabled/,
    'auth.existingSecret=mine,auth.joinToken=the-token-of-all-members':
      /leave auth\.rootPassword and auth\.joinToken empty/,
    'serviceAccount.create=false': /needs serviceAccount\.name/,
    'auth.joinToken=short': /joinToken.*does not match/i,
    'tls.clientSecret=both,tls.peerSecret=both': /a CA of its own/,
    'tls.clientRevocationList=x': /needs tls\.generate or tls\.clientSecret/,
    'continuousBackup.url=s3://bucket/prefix': /needs either keySecret, .* or unencrypted=true/,
    'continuousBackup.url=file:///archive,continuousBackup.unencrypted=true': /existingClaim .* need each other/,
    'continuousBackup.keySecret=keys': /no effect without continuousBackup\.url/,
    'tls.peerRevocationList=x': /needs tls\.generate or tls\.peerSecret/,
  };
  for (const [values, cause] of Object.entries(refused)) {
    await assert.rejects(release.install(...OPEN, '--set', values), cause);
  }
});

helmTest('the backup job has a deadline, even with values reused from an older chart', async (release) => {
  await release.install(
    ...OPEN,
    '--set',
    'auth=null,tls.generate=null,backup.deadlineSeconds=null,backup.enabled=true',
  );
  assert.equal(release.get('CronJob', 'quorate-backup').spec.jobTemplate.spec.activeDeadlineSeconds, 3600);
});

helmTest('members get a default memory limit unless the Helm values configure memory', async (release) => {
  const limits = {
    'replicaCount=3': '4352Mi',
    'resources.limits.cpu=2': '4352Mi',
    'resources.limits.memory=1Gi': '1Gi',
    'resources.requests.memory=8Gi': undefined,
    'extraArgs[0]=--quota=8000000000': undefined,
    'extraEnvVars[0].name=TEAM_QUOTA,extraEnvVars[0].value=x': '4352Mi',
    'extraArgs[0]=--quota=8GiB': undefined,
    'extraArgs={--quota,8GiB}': undefined,
  };
  for (const [values, limit] of Object.entries(limits)) {
    await release.install(...OPEN, '--set', values);
    assert.equal(memberOf(release).resources?.limits?.['memory'], limit, values);
  }
});

helmTest('every pod must respond before a bootstrap, but the spare pods and the Service need not', async (release) => {
  // A stopped release keeps the list of the release before it.
  const lists = [
    [1, '1', '0', '1,2,3,4,quorate:2379'],
    [0, '3', '0,1,2', '3,4,quorate:2379'],
    [3, '3', '0,1,2', '3,4,quorate:2379'],
    [5, '3', '0,1,2,3,4', 'quorate:2379'],
    [0, '3', '0,1,2,3,4', 'quorate:2379'],
    [7, '3', '0,1,2,3,4,5,6', 'quorate:2379'],
  ] as const;
  for (const [replicas, ...expected] of lists) {
    await release.install(...OPEN, '--set', `replicaCount=${replicas}`);
    const { data } = release.get('ConfigMap', 'quorate-bootstrap');
    const values = ['QUORATE_BOOTSTRAP_EXPECT', 'QUORATE_JOIN', 'QUORATE_JOIN_ALSO'].map((name) =>
      data[name]?.replace(/quorate-(\d)\.quorate-headless:2379/g, '$1'),
    );
    assert.deepEqual(values, expected);
  }
});

helmTest("the chart's web UI values are passed to the members as settings", async (release) => {
  const settings = (): unknown[] =>
    ['', '_NAME', '_COLOR', '_FRAME_ANCESTORS'].map((end) => variableOf(release, `QUORATE_UI${end}`));
  await release.install(...OPEN);
  assert.deepEqual(settings(), [undefined, undefined, undefined, undefined]);
  await release.install(
    ...OPEN,
    '--set',
    'ui.mode=on,ui.name=prod,ui.color=red,ui.frameAncestors={https://a.example,https://b.example}',
  );
  assert.deepEqual(settings(), ['on', 'prod', 'red', 'https://a.example,https://b.example']);
});

helmTest('the members and the backup verification job get the same continuous backup settings', async (release) => {
  const values = 'url=s3://bucket/prefix keySecret=keys keep=30d interval=5s s3.endpoint=https://s3.example';
  const flags = `${values} s3.region=north s3.addressing=path s3.caSecret=ca s3.credentialsSecret=access`.split(' ');
  const on = [...OPEN, '--set', flags.map((value) => `continuousBackup.${value}`).join(',')];
  // Null stands for the reused values of an older chart.
  await release.install(...on, '--set', 'continuousBackup.verify=null,continuousBackup.restoreSeconds=null');
  const job = release.get('CronJob', 'quorate-verify').spec.jobTemplate.spec.template.spec;
  const { env = [] } = job.containers[0];
  assert.deepEqual(Object.fromEntries(env.map(({ name, value }) => [name, value])), {
    QUORATE_BACKUP_INTERVAL: '5s',
    QUORATE_BACKUP_KEEP: '30d',
    QUORATE_BACKUP_KEY_FILE: '/backup-keys/keys',
    QUORATE_BACKUP_S3_ADDRESSING: 'path',
    QUORATE_BACKUP_S3_CA_FILE: '/backup-ca/ca.crt',
    QUORATE_BACKUP_S3_CREDENTIALS_FILE: '/backup-credentials/credentials',
    QUORATE_BACKUP_S3_ENDPOINT: 'https://s3.example',
    QUORATE_BACKUP_S3_REGION: 'north',
    QUORATE_BACKUP_URL: 's3://bucket/prefix',
  });
  for (const { name, value } of env) assert.equal(variableOf(release, name), value);
  const secrets = job.volumes.map(({ secret }) => secret?.secretName);
  assert.deepEqual(secrets, ['keys', 'access', 'ca']);
  const start = (): unknown[] => [
    variableOf(release, 'QUORATE_RESTORE'),
    memberOf(release).startupProbe?.failureThreshold,
  ];
  assert.deepEqual(start(), ['if-empty', 1800]);
  await release.install(...on, '--set', 'continuousBackup.restoreRequired=true');
  assert.deepEqual(start(), ['required', 1800]);

  await release.install(
    ...on,
    '--set',
    'continuousBackup.restoreIfEmpty=false,networkPolicy.egress[0].ports[0].port=443',
  );
  assert.deepEqual(start(), [undefined, 300]);
  assert.deepEqual(release.get('NetworkPolicy', 'quorate-egress').spec.egress?.at(-1), { ports: [{ port: 443 }] });

  await release.install(...on, '--set', 'continuousBackup.url=none');
  assert.deepEqual(start(), [undefined, 300]);
  const left = memberOf(release).env?.filter(({ name }) => name.startsWith('QUORATE_BACKUP_'));
  assert.deepEqual(left, [{ name: 'QUORATE_BACKUP_URL', value: 'none' }]);
});

test('the chart renders no alert rules when the replica count is zero', async (t) => {
  const values = '--set=metrics.prometheusRule.enabled=true,replicaCount=0,trustedNetwork=true';
  const rendered = await toolFor(t, 'helm')?.run('template', CHART, values);
  if (rendered !== undefined) assert.doesNotMatch(rendered, /kind: PrometheusRule/);
});

test('every setting mentioned in deploy/ exists', () => {
  const known = new Set(
    Object.values(SETTINGS).flatMap(({ name, secret }) => (secret ? [name, `${name}_FILE`] : [name])),
  );
  // These are the variables of the commands and of Compose, and prefixes in templates.
  const others = /^QUORATE_(?:ENDPOINTS|CACERT|CERT|KEY|USER|PASSWORD|PASSWORD_FILE|IMAGE|BACKUP_SECRETS|BACKUP_)$/;
  const named = readdirSync(DEPLOY, { recursive: true, withFileTypes: true })
    .filter((file) => file.isFile() && file.name !== '.env')
    .flatMap((file) => readFileSync(path.join(file.parentPath, file.name), 'utf8').match(/\bQUORATE_\w+/g) ?? []);
  assert.deepEqual(
    named.filter((name) => !known.has(name) && !others.test(name)),
    [],
  );
});
