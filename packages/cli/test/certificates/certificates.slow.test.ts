/** Tests `quorate certificates` and the commands that use its output. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import {
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import type { TlsOptions } from '@quorate/io';
import { makeCertificate, readRevocations, revocationIdOf, TlsAcceptor, TlsCredentials } from '@quorate/io/tls';
import { checkTlsRelations, formatAddress } from '@quorate/server/config';
import { fetchMemberStatus, ServerTls } from '@quorate/server/internal';
import { TestCa } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { run } from '@quorate/testkit/servers/http-servers';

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

test('commands connect over TLS using a certificate directory or individual files', async (t) => {
  const dir = folder(t);
  const made = await quorate(['certificates', '--dir', dir]);
  assert.deepEqual([made.code, made.err], [0, '']);
  const endpoint = await secured(t, dir);
  const file = (name: string): string => path.join(dir, name);
  const status = (env: Record<string, string>, ...flags: readonly string[]): ReturnType<typeof quorate> =>
    quorate(['status', '--json', '-e', endpoint, ...flags], env);
  assert.equal((await status({ QUORATE_TLS_DIR: dir })).code, 0);
  assert.equal((await status({ QUORATE_TLS_DIR: `${dir}-other` }, '--tls-dir', dir)).code, 0);
  assert.match((await status({}, '--tls-dir', `${dir}-other`)).err, /--tls-dir: ca\.crt not found in /);
  assert.match((await status({ QUORATE_TLS_DIR: `"${dir}"` })).err, /QUORATE_TLS_DIR: ca\.crt not found in /);
  assert.equal(
    (await status({}, '--cacert', file('ca.crt'), '--cert', file('client.crt'), '--key', file('client.key'))).code,
    0,
  );
  assert.match((await status({})).err, /this server requires TLS/);
  assert.match((await quorate(['put', 'a', 'b', '-e', endpoint])).err, /this server requires TLS/);
  assert.match((await status({}, '--cacert', file('ca.crt'))).err, /the client certificate may be missing/);
  const stranger = ['--cert', file('client.crt'), '--key', file('client.key'), '--cacert', file('members-ca.crt')];
  assert.match((await status({}, ...stranger)).err, /its certificate is signed by an unknown CA/);
  assert.match((await status({}, '--cert', file('client.crt'))).err, /--cert and --key must be used together/);
});

/** The certificates of a member, as its server loads them from the directory. */
async function memberTls(t: TestContext, dir: string, name: string): Promise<ServerTls> {
  const files = (base: string, ca: string): TlsOptions => ({
    certFile: path.join(dir, `${base}.crt`),
    keyFile: path.join(dir, `${base}.key`),
    caFile: path.join(dir, ca),
    optionalCrlFile: path.join(dir, ca.replace('.crt', '.crl')),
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

test("fetching a member's status over TLS requires valid certificates from the same cluster", async (t) => {
  const [dir, otherDir] = [folder(t), folder(t)];
  for (const one of [dir, otherDir]) await quorate(['certificates', 'a', 'b', '--dir', one]);
  const asked = await memberTls(t, dir, 'a');
  const { server, member } = await run(t, { tls: asked.http ?? assert.fail('the port has no TLS') });
  const address = formatAddress(await server.listen('localhost:0', asked.offerAt('localhost:0')));
  const ask = (tls?: ServerTls): ReturnType<typeof fetchMemberStatus> =>
    fetchMemberStatus({ address, security: tls?.calls, timeoutMs: 30_000 });
  assert.deepEqual((await ask(await memberTls(t, dir, 'b')))?.members, member.members);
  assert.equal(await ask(), undefined);
  assert.equal(await ask(await memberTls(t, otherDir, 'b')), undefined);
  // Neither a member nor a command talks to a revoked member.
  await quorate(['certificates', '--revoke', 'a', '--dir', dir]);
  await TlsCredentials.reloadAll();
  assert.equal(await ask(await memberTls(t, dir, 'b')), undefined);
  assert.match((await quorate(['status', '-e', address], { QUORATE_TLS_DIR: dir })).err, /its certificate is revoked/);
});

test('quorate certificates warns when its default directory differs from QUORATE_TLS_DIR', async (t) => {
  const before = process.cwd();
  t.after(() => process.chdir(before));
  process.chdir(path.dirname(folder(t)));

  const { code, err } = await quorate(['certificates', 'a'], { QUORATE_TLS_DIR: 'tls' });
  assert.deepEqual([code, readdirSync('.')], [0, ['certificates']]);
  assert.match(err, /^warning: .* written to \.\/certificates, but QUORATE_TLS_DIR is tls\./);

  assert.equal((await quorate(['certificates'])).err, '');
  assert.equal((await quorate(['certificates'], { QUORATE_TLS_DIR: path.resolve('certificates') })).err, '');
  assert.equal((await quorate(['certificates', '--dir', 'certificates'], { QUORATE_TLS_DIR: 'tls' })).err, '');

  symlinkSync(path.resolve('certificates'), 'tls', 'junction');
  assert.equal((await quorate(['certificates'], { QUORATE_TLS_DIR: 'tls' })).err, '');
});

test('rerunning quorate certificates renews the certificates without replacing the CAs', async (t) => {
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
  // The command must refuse to run if a CA's key or certificate is missing. In practice, the keys are missing when
  // someone runs the command on a member's machine.
  for (const missing of ['ca.key', 'members-ca.key', 'ca.crt']) {
    const kept = contents();
    rmSync(path.join(dir, missing));
    const refused = await quorate(['certificates', 'a', '--dir', dir]);
    assert.deepEqual([refused.code, refused.err.includes(`but not ${missing}`)], [1, true], refused.err);
    writeFileSync(path.join(dir, missing), kept.get(missing) ?? '', { mode: 0o600 });
    assert.deepEqual(contents().get('ca.crt'), kept.get('ca.crt'));
  }
  const wrong = await quorate(['certificates', '../a', '--dir', dir]);
  assert.match(wrong.err, /"\.\.\/a" cannot be used as a file name/);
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

test('adding a client certificate leaves the other certificates unchanged', async (t) => {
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

test('a member or client name is rejected if it is reserved or used by another kind of certificate', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', '--client', 'alice', '--dir', dir]);
  for (const name of ['ca', 'CA', 'members-ca', 'client', 'kv1.member']) {
    for (const words of [[name], ['--client', name]]) assert.deepEqual(await written(dir, ...words), [2], name);
  }
  for (const words of [['alice'], ['--client', 'kv1'], ['x', '--client', 'x']]) {
    assert.deepEqual(await written(dir, ...words), [2], words.join(' '));
  }
});

function certificateIn(dir: string, name: string): X509Certificate {
  return new X509Certificate(readFileSync(path.join(dir, `${name}.crt`)));
}

test('--revoke adds every certificate issued under the given name to a CRL that OpenSSL accepts', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', 'kv2', '--client', 'alice,bob', '--dir', dir]);
  // A stored directory may have no record.
  rmSync(path.join(dir, 'issued.txt'));
  const names = ['alice', 'bob', 'client', 'kv1', 'kv1.member', 'kv2', 'kv2.member'];
  const all: (readonly [string, X509Certificate])[] = [];
  for (let round = 0; round < 3; round += 1) {
    if (round > 0) await quorate(['certificates', '--dir', dir]);
    all.push(...names.map((name) => [name, certificateIn(dir, name)] as const));
  }
  for (const name of ['alice', 'kv2', 'alice']) {
    assert.equal((await quorate(['certificates', '--revoke', name], { QUORATE_TLS_DIR: dir })).code, 0);
  }
  const listed = (list: string): readonly string[] => {
    const { revoked } = readRevocations(readFileSync(path.join(dir, list)));
    return all.flatMap(([name, { raw }]) => (revoked.has(revocationIdOf(raw)) ? name : [])).toSorted();
  };
  assert.deepEqual(listed('ca.crl'), ['alice', 'alice', 'alice', 'kv2', 'kv2', 'kv2']);
  assert.deepEqual(listed('members-ca.crl'), ['kv2.member', 'kv2.member', 'kv2.member']);
  const verify = (name: string): unknown =>
    execFileSync('openssl', ['verify', '-CAfile', 'ca.crt', '-CRLfile', 'ca.crl', '-crl_check', name], {
      cwd: dir,
      stdio: 'pipe',
    });
  verify('bob.crt');
  assert.throws(() => verify('alice.crt'), /certificate revoked/);
});

test('concurrent revocations are all recorded in the CRL', async (t) => {
  const dir = folder(t);
  const names = ['alice', 'bob', 'carol', 'dave'];
  await quorate(['certificates', '--client', names.join(), '--dir', dir]);
  const results = await Promise.all(names.map((name) => quorate(['certificates', '--revoke', name, '--dir', dir])));
  assert.equal(results.map(({ err }) => err).join(''), '');
  assert.equal(readRevocations(readFileSync(path.join(dir, 'ca.crl'))).revoked.size, names.length);
});

test('a revoked certificate is not renewed, but can be reissued explicitly', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', 'kv2', '--client', 'alice,bob', '--dir', dir]);
  assert.deepEqual(await written(dir, '--revoke', 'alice,root', '--revoke', 'kv2'), [0]);
  assert.deepEqual(await written(dir), [0, 'bob.crt', 'kv1.crt', 'kv1.member.crt']);
  assert.deepEqual(await written(dir, 'kv2'), [0, 'kv2.crt', 'kv2.member.crt']);
  assert.deepEqual(await written(dir, '--client', 'alice,root'), [0, 'alice.crt', 'client.crt', 'root.crt']);
});

test('renewal skips certificates revoked in operator-supplied CRLs', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', 'kv2', '--client', 'alice,bob', '--dir', dir]);
  const ca = new TestCa(t);
  const listOf = (name: string): string => ca.revoke({ certFile: path.join(dir, `${name}.crt`) });
  writeFileSync(path.join(dir, 'own.crl'), listOf('alice'));
  const env = { QUORATE_PEER_TLS_CRL_FILE: ca.write('members.pem', listOf('kv2.member')) };
  assert.match(
    (await quorate(['certificates', '--dir', dir], env)).out,
    /^made certificates for kv1, bob and a client/,
  );
});

test('a failed revocation reports the cause and writes no CRL', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'kv1', '--client', 'alice', '--dir', dir]);
  rmSync(path.join(dir, 'members-ca.key'));
  for (const [words, code, expected] of [
    [['--revoke', 'alice,alcie'], 2, /has no certificate for alcie; available: alice, client, kv1\n/],
    [['--revoke', 'ca'], 2, /has no certificate for ca;/],
    [['--revoke', 'alice', 'kv1'], 2, /--revoke kv1/],
    [['--revoke', 'alice', '--client', 'bob'], 2, /cannot be used with/],
    [['--revoke', 'kv1'], 1, /but not members-ca.key/],
  ] as const) {
    const refused = await quorate(['certificates', '--dir', dir, ...words]);
    assert.match(refused.err, expected);
    assert.equal(refused.code, code);
  }
  assert.deepEqual(
    readdirSync(dir).filter((name) => name.endsWith('.crl')),
    [],
  );
});

test('--host accepts wildcards, bracketed IPv6 addresses and internationalized names', async (t) => {
  const dir = folder(t);
  await quorate(['certificates', 'a', '--dir', dir, '--host', '*.kv.test,[::1],[fd00:0::7],*.bücher.test']);
  await quorate(['certificates', '--dir', dir]);
  const certificate = certificateIn(dir, 'a');
  assert.deepEqual(
    [
      certificate.checkHost('m0.kv.test'),
      certificate.checkHost('m0.xn--bcher-kva.test'),
      certificate.checkIP('fd00::7'),
    ],
    ['*.kv.test', '*.xn--bcher-kva.test', 'fd00::7'],
  );
  assert.deepEqual(certificate.subjectAltName?.match(/\[|0:0:0:0:0:0:0:1/g), ['0:0:0:0:0:0:0:1']);
  for (const host of ['*', '*.test', 'a.*.test', 'abc:2380', '[kv.test]', '']) {
    assert.match((await quorate(['certificates', '--dir', dir, '--host', host])).err, /a wildcard such as/, host);
  }
});

test("a member's name becomes a DNS name in ASCII, and a renewal repairs one with other bytes", async (t) => {
  const dir = folder(t);
  const hostsOf = (name: string): string[] | undefined => certificateIn(dir, name).subjectAltName?.split(', ');
  const made = await quorate(['certificates', 'zürich-1', 'ü%', 'plain', '--dir', dir]);
  assert.deepEqual([made.code, made.err], [0, '']);
  const common = hostsOf('plain')?.slice(1) ?? [];
  const expected = ['DNS:xn--zrich-1-n2a', ...common];
  assert.deepEqual([hostsOf('zürich-1'), hostsOf('zürich-1.member'), hostsOf('ü%')], [expected, expected, common]);

  const read = (name: string): string => readFileSync(path.join(dir, name), 'utf8');
  const request = { commonName: 'zürich-1', use: 'server', hosts: ['zürich-1', 'kv.test'], days: 30 } as const;
  const { cert } = makeCertificate(request, { cert: read('ca.crt'), key: read('ca.key') });
  writeFileSync(path.join(dir, 'zürich-1.crt'), cert);
  await quorate(['certificates', '--dir', dir]);
  assert.deepEqual(hostsOf('zürich-1'), [...expected, 'DNS:kv.test']);
  assert.equal(certificateIn(dir, 'zürich-1').subject, 'CN=zürich-1');
});

test('a new certificate never expires later than its CA', async (t) => {
  const dir = folder(t);
  mkdirSync(dir);
  const giveCa = (days: number): void => {
    const { cert, key } = makeCertificate({ commonName: 'Quorate CA', use: 'ca', days });
    writeFileSync(path.join(dir, 'ca.crt'), cert);
    writeFileSync(path.join(dir, 'ca.key'), key);
  };
  giveCa(3);
  assert.match((await quorate(['certificates', 'a', '--dir', dir])).err, /^warning: .*ca\.crt expires at /);
  assert.equal(certificateIn(dir, 'a').validTo, certificateIn(dir, 'ca').validTo);
  giveCa(-0.01);
  assert.match((await quorate(['certificates', '--dir', dir])).err, /ca\.crt expired at .*: replace the CA first/);
  giveCa(1000);
  assert.match((await quorate(['certificates', '--dir', dir, '--json'])).out, /"days":365,/);
});

test('a user-supplied CA is accepted if it can sign certificates, and rejected with a reason otherwise', async (t) => {
  const dir = folder(t);
  mkdirSync(dir);
  const withCa = (...words: readonly string[]): ReturnType<typeof quorate> => {
    const output = ['-subj', '/CN=own', '-keyout', 'ca.key', '-out', 'ca.crt'];
    execFileSync('openssl', ['req', '-x509', ...words, ...output], { cwd: dir, stdio: 'pipe' });
    return quorate(['certificates', 'a', '--days', '1', '--dir', dir]);
  };
  assert.equal((await withCa('-newkey', 'ed25519', '-nodes')).err, '');
  assert.ok(certificateIn(dir, 'a').verify(certificateIn(dir, 'ca').publicKey));
  assert.match(
    (await withCa('-newkey', 'ed448', '-nodes')).err,
    /ca\.key has unsupported key type ed448; allowed: ec, rsa, ed25519/,
  );
  assert.match((await withCa('-newkey', 'ed25519', '-passout', 'pass:secret')).err, /ca\.key .* has a passphrase/);
  assert.match(
    (await withCa('-newkey', 'ed25519', '-nodes', '-addext', 'keyUsage=digitalSignature')).err,
    /ca\.crt is not a CA/,
  );
});

test('commands accept an intermediate CA and report unusable TLS files by name', async (t) => {
  const ca = new TestCa(t, 'issuing', new TestCa(t, 'root'));
  ca.issue('node1', 'server');
  const { certFile, keyFile, cert, key } = ca.issue('client', 'client');
  const endpoint = await secured(t, ca.dir);
  const status = (...flags: readonly string[]): ReturnType<typeof quorate> =>
    quorate(['status', '-e', endpoint, ...flags], { QUORATE_TLS_DIR: ca.dir });
  assert.equal((await status()).code, 0);
  const signer = ['-CA', ca.caFile, '-CAkey', ca.write('ca.key', ca.pair.key)];
  const request = ['req', '-x509', '-key', keyFile, '-subj', '/CN=web', '-addext', 'extendedKeyUsage=serverAuth'];
  const forServers = ca.write('web.crt', execFileSync('openssl', [...request, ...signer], { encoding: 'utf8' }));
  assert.match((await status('--cert', forServers)).err, /web\.crt is not valid for clients: .* lacks clientAuth/);
  writeFileSync(
    keyFile,
    createPrivateKey(key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' }),
  );
  assert.match((await status()).err, /client\.key cannot be used: the key has a passphrase/);
  writeFileSync(certFile, new X509Certificate(cert).raw);
  assert.match((await status()).err, /client\.crt cannot be used: expected PEM, but found DER/);
});

test('insecure combinations of TLS settings are refused', () => {
  const files = { tlsCertFile: 'a', tlsKeyFile: 'a', peerTlsCertFile: 'b', peerTlsKeyFile: 'b' };
  const certificates = { ...files, joinToken: 'sixteen-characters' };
  for (const [config, expected] of [
    [{ tlsAllowedHosts: ['a'] }, /^QUORATE_TLS_ALLOWED_HOSTS .* set QUORATE_TLS_CA_FILE/],
    [{ peerTlsAllowedNames: ['a'] }, /^QUORATE_PEER_TLS_ALLOWED_NAMES /],
    [{ tlsCaFile: 'ca', peerTlsCaFile: 'ca' }, /share a CA/],
    [{ tlsClientCertAuth: true }, /any public CA/],
    [{ tlsDir: 'made', tlsClientCertAuth: true, tlsAllowedHosts: ['a'] }, /^$/],
  ] as const) {
    const errors: string[] = [];
    checkTlsRelations({ ...certificates, ...config }, errors, []);
    assert.match(errors.join(), expected);
  }
});

test('renewing a certificate as root preserves the owner of its key file', {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  const dir = folder(t);
  const key = path.join(dir, 'node1.key');
  await quorate(['certificates', 'node1', '--dir', dir]);
  chownSync(key, 65_534, 65_534);
  const old = readFileSync(key, 'utf8');
  await quorate(['certificates', 'node1', '--dir', dir]);
  assert.deepEqual([readFileSync(key, 'utf8') === old, statSync(key).uid], [false, 65_534]);
});
