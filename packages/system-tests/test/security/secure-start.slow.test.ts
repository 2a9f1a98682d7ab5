/** Tests the settings that enable authentication at the first start, and the warning about an open port. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { Client } from '@quorate/client';
import { makeCertificate } from '@quorate/io/tls';
import { secureStart } from '@quorate/server/running';
import { ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { shortLivedCommand } from '../common/support.js';
import { Machines, WITHOUT_MACHINES } from '../first-day/machines.js';

const FIRST = { QUORATE_ROOT_PASSWORD: 'the first password' };

async function lone(t: TestContext, env: Record<string, string>): Promise<ProcessMember> {
  const cluster = await ProcessCluster.create({ size: 1, command: shortLivedCommand, env });
  t.after(() => cluster.stop());
  const member = cluster.member('node1');
  member.start();
  return member;
}

it('TLS and certificate authentication for root can be set up with two commands', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-secure-start-'));
  t.after(() => rmSync(dir, { recursive: true }));
  await quorate(['certificates', 'node1', '--client', 'anna', '--dir', dir]);
  const member = await lone(t, { QUORATE_TLS_DIR: dir, QUORATE_ROOT_CERTIFICATE: 'true' });
  await member.waitLog(/ ready/);
  const env = { QUORATE_TLS_DIR: dir, QUORATE_ENDPOINTS: member.address };
  assert.equal((await quorate(['put', 'a', 'b'], env)).code, 0);
  const anna = { ...env, QUORATE_CERT: path.join(dir, 'anna.crt'), QUORATE_KEY: path.join(dir, 'anna.key') };
  assert.match((await quorate(['get', 'a'], anna)).err, /permission denied/);
});

it("a changed QUORATE_ROOT_PASSWORD is root's password once the member is ready", async (t) => {
  const member = await lone(t, {});
  await member.kill();
  const put = async (password: string) =>
    await quorate(['put', 'a', 'b'], { QUORATE_ENDPOINTS: member.address, QUORATE_USER: `root:${password}` });
  const isReady = async (): Promise<boolean> => {
    const result = await member.call({ method: 'GET', path: '/readyz' });
    return result.kind === 'answer' && result.status === 200;
  };
  for (const password of ['the leaked password', 'a fresh password']) {
    await member.kill('SIGTERM');
    member.start('--root-password', password);
    await waitUntil(isReady, 'the member is ready');
    assert.equal((await put(password)).code, 0);
  }
  assert.match((await put('the leaked password')).err, /authentication failed/);

  // Without the record, as after a restore, the setting may be the older of the two.
  await member.kill('SIGTERM');
  rmSync(path.join(member.dataDirectory, 'root-setting'));
  member.start('--root-password', 'the leaked password');
  await member.waitLog(/QUORATE_ROOT_PASSWORD is not root's password/);
  assert.equal((await put('a fresh password')).code, 0);
});

it('a restart does not reset a changed root password to its initial value', async (t) => {
  const member = await lone(t, FIRST);
  await member.waitReady();
  const as = (password: string) => ({ QUORATE_ENDPOINTS: member.address, QUORATE_USER: `root:${password}` });
  const client = new Client({ endpoints: [member.address], auth: { user: 'root', password: 'the first password' } });
  await client.auth.changePassword('root', 'the second password');
  await client.close();
  await member.kill('SIGTERM');
  member.start();
  await member.waitReady();
  assert.match((await quorate(['put', 'a', 'b'], as('the first password'))).err, /authentication failed/);
  assert.equal((await quorate(['put', 'a', 'b'], as('the second password'))).code, 0);
});

it('a member warns at startup if a root password is configured but authentication is disabled', async (t) => {
  const member = await lone(t, FIRST);
  await member.waitReady();
  const root = { QUORATE_ENDPOINTS: member.address, QUORATE_USER: 'root:the first password' };
  assert.equal((await quorate(['auth', 'disable'], root)).code, 0);
  await member.kill('SIGTERM');
  member.start();
  await member.waitLog(/authentication is disabled.*quorate auth enable/);
});

it('a root password does not open a port while authentication is disabled', { skip: WITHOUT_MACHINES }, async (t) => {
  const machines = await Machines.create(t, ['server', 'stranger']);
  const serve = async (variables: string, awaited: RegExp, work: () => Promise<unknown>): Promise<void> => {
    const server = machines.start(
      0,
      `exec env QUORATE_ROOT_PASSWORD=a-good-password ${variables} quorate serve --name a --data-dir data --listen :2379`,
    );
    await waitUntil(() => awaited.test(server.output), 'the log has the line', { evidence: () => server.output });
    await work();
    process.kill(server.pid, 'SIGTERM');
    await waitUntil(() => server.exitCode !== undefined, 'the server stops');
  };
  const status = (url = '/key/a', flags = ''): Promise<string> =>
    machines.run(1, `curl -so /dev/null -w '%{http_code}' ${flags} 10.0.0.1:2379${url}`);

  const disable = 'quorate auth disable --user root:a-good-password --endpoint 10.0.0.1:2379';
  await serve('', /"msg":"ready"/, async () => {
    assert.match(await machines.run(0, `${disable} 2>&1 || echo refused`), /QUORATE_TRUSTED_NETWORK=true\nrefused/);
    assert.equal(await status(), '401');
  });
  await serve('QUORATE_TRUSTED_NETWORK=true', /"msg":"ready"/, async () => {
    await machines.run(0, disable);
    assert.equal(await status(), '404');
  });
  await serve('', /QUORATE_TRUSTED_NETWORK=true/, async () => {
    for (const url of ['/readyz', '/health', '/key/a', '/cluster/members']) assert.equal(await status(url), '503', url);
    assert.equal(await status('/livez'), '200');
    const body = JSON.stringify({ follower_id: 'stranger', follower_addr: '10.0.0.2:1' });
    const json = "-H 'accept: application/json' -H 'content-type: application/json'";
    assert.equal(await status('/register-follower', `${json} -d '${body}'`), '403');
  });
  await serve('QUORATE_TRUSTED_NETWORK=true', /"msg":"ready"/, async () => assert.equal(await status(), '404'));
});

it('an exposed member serves nobody while another has authentication disabled', {
  skip: WITHOUT_MACHINES,
}, async (t) => {
  const machines = await Machines.create(t, ['exposed', 'trusting']);
  const secrets = 'QUORATE_ROOT_PASSWORD=a-good-password QUORATE_JOIN_TOKEN=a-join-token-that-is-long-enough-for-it';
  const servers = ['', 'QUORATE_TRUSTED_NETWORK=true'].map((variables, at) =>
    machines.start(
      at,
      `exec env ${secrets} ${variables} quorate serve --name m${at} --data-dir data${at} --listen 10.0.0.${at + 1}:2379 ` +
        `--peer-listen 10.0.0.${at + 1}:2380 --bootstrap-expect 2 --join 10.0.0.1:2379,10.0.0.2:2379`,
    ),
  );
  const evidence = (): string => servers.map(({ output }) => output).join('');
  await waitUntil(() => servers.every(({ output }) => output.includes('"msg":"ready"')), 'both are ready', {
    evidence,
  });
  const status = (flags = ''): Promise<string> =>
    machines.run(1, `curl -so /dev/null -w '%{http_code}' ${flags} 10.0.0.1:2379/key/a`);

  await machines.run(1, 'quorate auth disable --user root:a-good-password --endpoint 10.0.0.2:2379');
  await waitUntil(async () => (await status()) !== '401', 'the exposed member has the change');
  assert.equal(await status(), '503');
  await machines.run(1, 'quorate auth enable --endpoint 10.0.0.2:2379');
  await waitUntil(async () => (await status('-u root:a-good-password')) === '404', 'the exposed member serves again');
});

const warned = async (address: string, { isEnabled = false, requireCertificates = false } = {}) => {
  const warnings: unknown[] = [];
  const executor = { rights: () => ({ auth: { isEnabled } }) };
  const member = { stopped: new Promise(() => {}), ready: () => Promise.resolve(), executor };
  const ports = { gate: { awaitsAuth: false }, etcdAddresses: ['localhost:1', address], requireCertificates };
  const log = { warn: (fields: { addresses: unknown }) => warnings.push(fields.addresses) };
  await secureStart(member as never, {} as never, ports, log as never);
  return warnings.flat();
};

it('quorate-etcd warns about an unauthenticated port only if the port is reachable from other machines', async () => {
  for (const open of [':2379', '0.0.0.0:2379', '[::]:2379', '127.example.org:2379']) {
    assert.deepEqual(await warned(open), [open]);
  }
  for (const local of ['127.0.0.2:2379', '[::1]:2379']) assert.deepEqual(await warned(local), []);
  assert.deepEqual(await warned(':2379', { isEnabled: true }), []);
  assert.deepEqual(await warned(':2379', { requireCertificates: true }), []);
});

for (const [whose, identity, commonName, outcome] of [
  ['a new CA', 'root', undefined, /^root\n$/],
  // Several programs may share the client.crt of a CA that was not made for users, so it must not grant root.
  ['a CA that was not made for users', 'anonymous', 'Quorate CA', /user name is empty/],
] as const) {
  it(`a client is treated as ${identity} if its client.crt was issued by ${whose}`, async (t) => {
    const dir = mkdtempSync(path.join(tmpdir(), 'quorate-secure-start-'));
    t.after(() => rmSync(dir, { recursive: true }));
    if (commonName !== undefined) {
      const { cert, key } = makeCertificate({ commonName, use: 'ca', days: 1000 });
      writeFileSync(path.join(dir, 'ca.crt'), cert);
      writeFileSync(path.join(dir, 'ca.key'), key);
    }
    await quorate(['certificates', 'node1', '--dir', dir]);
    assert.match((await quorate(['certificates', '--dir', dir])).out, /^made certificates for node1 and a client/);
    const member = await lone(t, { ...FIRST, QUORATE_TLS_DIR: dir });
    await member.waitLog(/ ready/);
    const { out, err } = await quorate(['user', 'list'], { QUORATE_TLS_DIR: dir, QUORATE_ENDPOINTS: member.address });
    assert.match(out + err, outcome);
  });
}

it("quorate-etcd advises etcd's ways to secure an open port", async () => {
  let advice = '';
  const executor = { rights: () => ({ auth: { isEnabled: false } }) };
  const member = { stopped: new Promise(() => {}), ready: () => Promise.resolve(), executor };
  const ports = { gate: { awaitsAuth: false }, etcdAddresses: [':2379'], requireCertificates: false };
  const log = { warn: (fields: { advice: string }) => ({ advice } = fields) };
  await secureStart(member as never, {} as never, ports, log as never);
  assert.match(advice, /etcdctl auth enable.*--client-cert-auth/);
  assert.doesNotMatch(advice, /QUORATE_/);
});
