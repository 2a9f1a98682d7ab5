/** Tests `quorate certificates` and the commands that use its output. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { TlsAcceptor, TlsCredentials, type TlsOptions } from '@quorate/replica/tls';
import { formatAddress } from '../src/config/address.js';
import { checkTlsRelations } from '../src/config/tls-relations.js';
import { statusAt } from '../src/http-api/member-status.js';
import { ServerTls } from '../src/tls/server-tls.js';
import { quorate } from './command-line.js';
import { run } from './http-servers.js';

function folder(t: TestContext): string {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-certificates-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return path.join(dir, 'made');
}

/** Starts a server with node1's certificate and returns its address. */
async function secured(t: TestContext, dir: string): Promise<string> {
  const file = (name: string): string => path.join(dir, name);
  const credentials = await TlsCredentials.load({
    certFile: file('node1.crt'),
    keyFile: file('node1.key'),
    caFile: file('ca.crt'),
  });
  t.after(() => credentials.close());
  const common = { credentials, handshakesMax: 32, onRefused: () => {} };
  const { server } = await run(t, {
    tls: { namesUsers: true, accept: (options) => new TlsAcceptor({ ...common, ...options }) },
  });
  return formatAddress(await server.listen('localhost:0', { tls: true, servesPlainly: () => false }));
}

test('commands reach a secured member with the folder, or with single files', async (t) => {
  const dir = folder(t);
  const made = await quorate(['certificates', '--dir', dir]);
  assert.deepEqual([made.code, made.err], [0, '']);
  const endpoint = await secured(t, dir);
  const file = (name: string): string => path.join(dir, name);
  const status = (env: Record<string, string>, ...flags: readonly string[]): ReturnType<typeof quorate> =>
    quorate(['status', '--json', '-e', endpoint, ...flags], env);
  assert.equal((await status({ QUORATE_TLS_DIR: dir })).code, 0);
  assert.equal(
    (await status({}, '--cacert', file('ca.crt'), '--cert', file('client.crt'), '--key', file('client.key'))).code,
    0,
  );
  assert.match((await status({})).err, /this server needs TLS/);
  assert.match((await status({}, '--cacert', file('ca.crt'))).err, /it may need a certificate/);
  const stranger = ['--cert', file('client.crt'), '--key', file('client.key'), '--cacert', file('members-ca.crt')];
  assert.match((await status({}, ...stranger)).err, /its certificate is of an unknown CA/);
  assert.match((await status({}, '--cert', file('client.crt'))).err, /--cert and --key need each other/);
});

/** The certificates of a member, as its server loads them from the folder. */
async function memberTls(t: TestContext, dir: string, name: string): Promise<ServerTls> {
  const files = (base: string, ca: string): TlsOptions => ({
    certFile: path.join(dir, `${base}.crt`),
    keyFile: path.join(dir, `${base}.key`),
    caFile: path.join(dir, ca),
  });
  const tls = await ServerTls.open(
    {
      clients: { ...files(name, 'ca.crt'), namesUsers: true, plain: 'refused' },
      members: files(`${name}.member`, 'members-ca.crt'),
    },
    {
      dir,
      hosts: [],
      isProbe: () => false,
      listener: { changed: () => {}, refused: () => {} },
      onExpiry: () => {},
      onRefused: () => {},
    },
  );
  t.after(() => tls.close());
  return tls;
}

test('a member gets the status of another over TLS, and none without TLS or with certificates of another cluster', async (t) => {
  const [dir, otherDir] = [folder(t), folder(t)];
  for (const one of [dir, otherDir]) await quorate(['certificates', 'a', 'b', '--dir', one]);
  const asked = await memberTls(t, dir, 'a');
  const { server, member } = await run(t, { tls: asked.http ?? assert.fail('the port has no TLS') });
  const address = formatAddress(await server.listen('localhost:0', asked.offerAt('localhost:0')));
  const ask = (tls?: ServerTls): ReturnType<typeof statusAt> =>
    statusAt({ address, security: tls?.calls, timeoutMs: 30_000 });
  assert.deepEqual((await ask(await memberTls(t, dir, 'b')))?.members, member.members);
  assert.equal(await ask(), undefined);
  assert.equal(await ask(await memberTls(t, otherDir, 'b')), undefined);
});

test('a second run renews certificates, keeps the CAs, and lets nobody else read the keys', async (t) => {
  const dir = folder(t);
  const contents = (): ReadonlyMap<string, string> =>
    new Map(readdirSync(dir).map((name) => [name, readFileSync(path.join(dir, name), 'utf8')]));
  await quorate(['certificates', 'a', '--dir', dir]);
  const first = contents();
  await quorate(['certificates', 'a', '--client', 'alice', '--dir', dir]);
  const second = contents();
  const kept = [...first.keys()].filter((name) => first.get(name) === second.get(name));
  assert.deepEqual(kept.toSorted(), ['ca.crt', 'ca.key', 'members-ca.crt', 'members-ca.key']);
  assert.deepEqual([...second.keys()].filter((name) => !first.has(name)).toSorted(), ['alice.crt', 'alice.key']);
  for (const name of second.keys()) {
    if (name.endsWith('.key')) assert.equal(statSync(path.join(dir, name)).mode & 0o777, 0o600, name);
  }
  // The command must refuse to run if a CA's key or certificate is missing. In practice, the keys are missing when someone runs the command
  // on a member's machine.
  for (const missing of ['ca.key', 'members-ca.key', 'ca.crt']) {
    const kept = contents();
    rmSync(path.join(dir, missing));
    const refused = await quorate(['certificates', 'a', '--dir', dir]);
    assert.deepEqual([refused.code, refused.err.includes(`without ${missing}`)], [1, true], refused.err);
    writeFileSync(path.join(dir, missing), kept.get(missing) ?? '', { mode: 0o600 });
    assert.deepEqual(contents().get('ca.crt'), kept.get('ca.crt'));
  }
  const wrong = await quorate(['certificates', '../a', '--dir', dir]);
  assert.match(wrong.err, /"\.\.\/a" cannot be the name of a file/);
});

/** Runs the command, and returns its exit code and the certificates that it has written. */
async function written(dir: string, ...words: readonly string[]): Promise<readonly [number, ...string[]]> {
  const text = (name: string): string => readFileSync(path.join(dir, name), 'utf8');
  const before = new Set(readdirSync(dir).map(text));
  const { code } = await quorate(['certificates', '--dir', dir, ...words]);
  return [
    code,
    ...readdirSync(dir)
      .filter((name) => name.endsWith('.crt') && !before.has(text(name)))
      .toSorted(),
  ];
}

test('a new client changes no other certificate, and a renewal keeps names, hosts and validity', async (t) => {
  const dir = folder(t);
  const terms = (): unknown[] => {
    const { subjectAltName, validFrom, validTo } = new X509Certificate(readFileSync(path.join(dir, 'kv1.crt')));
    return [subjectAltName, Date.parse(validTo) - Date.parse(validFrom)];
  };
  await quorate(['certificates', 'kv1', '--dir', dir, '--host', 'kv.example.org,10.0.0.7,fd00::7', '--days', '30']);
  const first = terms();
  assert.deepEqual(await written(dir, '--client', 'alice'), [0, 'alice.crt']);
  // Put another CA's certificate first in ca.crt, as happens during CA rotation.
  const both = ['members-ca.crt', 'ca.crt'].map((name) => readFileSync(path.join(dir, name), 'utf8'));
  writeFileSync(path.join(dir, 'ca.crt'), both.join(''));
  assert.deepEqual(await written(dir), [0, 'alice.crt', 'client.crt', 'kv1.crt', 'kv1.member.crt']);
  assert.deepEqual(terms(), first);
});

test('no name overwrites a certificate of another kind', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', '--client', 'alice', '--dir', dir]);
  for (const name of ['ca', 'CA', 'members-ca', 'client', 'kv1.member']) {
    for (const words of [[name], ['--client', name]]) assert.deepEqual(await written(dir, ...words), [2], name);
  }
  for (const words of [['alice'], ['--client', 'kv1'], ['x', '--client', 'x']]) {
    assert.deepEqual(await written(dir, ...words), [2], words.join(' '));
  }
});

test('settings that protect less than they seem to cause a warning', () => {
  for (const [config, expected] of [
    [{ tlsAllowedHosts: ['a'] }, /^QUORATE_TLS_ALLOWED_HOSTS .* set QUORATE_TLS_CA_FILE/],
    [{ peerTlsAllowedNames: ['a'] }, /^QUORATE_PEER_TLS_ALLOWED_NAMES /],
    [{ tlsCaFile: 'ca', peerTlsCaFile: 'ca' }, /share a CA/],
    [{ tlsClientCertAuth: true }, /any public CA/],
    [{ tlsDir: 'made', tlsClientCertAuth: true, tlsAllowedHosts: ['a'] }, /^$/],
  ] as const) {
    const warnings: string[] = [];
    checkTlsRelations(config, [], warnings);
    assert.match(warnings.join(), expected);
  }
});
