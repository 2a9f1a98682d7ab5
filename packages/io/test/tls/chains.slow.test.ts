/** Tests which chains of certificates a port accepts, whose they are, and how revocation and expiry end them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createConnection, createServer, type Server } from 'node:net';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import {
  type ConnectionOptions,
  connect,
  createServer as createSecureServer,
  type TlsOptions as ServerOptions,
} from 'node:tls';
import { type IssuedFiles, TestCa, waitUntil } from '@quorate/testkit';
import { TlsTransport } from '@quorate/transport/tls';
import type { TlsOptions } from '../../src/interfaces/tls-options.js';
import { TlsAcceptor } from '../../src/tls/acceptor.js';
import { TlsCredentials } from '../../src/tls/credentials.js';
import { type KeyPair, makeCertificate } from '../../src/tls/make-certificate.js';
import { matchesSourceAddress } from '../../src/tls/rules.js';

async function load(t: TestContext, options: Partial<TlsOptions>): Promise<TlsCredentials> {
  const { certFile, keyFile } = new TestCa(t, 'CA of the server').issue('server', 'server');
  const credentials = await TlsCredentials.load({ certFile, keyFile, ...options });
  t.after(() => credentials.close());
  return credentials;
}

async function listening(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Connects, and returns the port's verdict: `user NAME`, `member`, or the reason for a refusal. */
type Visit = (client: ConnectionOptions, onSession?: (session: Buffer) => void) => Promise<string>;

async function port(t: TestContext, own: Partial<TlsOptions>, ofMembers?: Partial<TlsOptions>): Promise<Visit> {
  let verdict = '';
  const acceptor = new TlsAcceptor({
    credentials: await load(t, own),
    members: ofMembers && (await load(t, ofMembers)),
    handshakesMax: 8,
    handshakeTimeoutMs: 30_000,
    onSecure: (socket, { name, isMember }) => {
      verdict = isMember ? 'member' : `user ${name}`;
      socket.end('hello');
    },
    onRefused: (reason) => (verdict = reason),
  });
  t.after(() => acceptor.close());
  const at = await listening(
    t,
    createServer((socket) => acceptor.accept(socket)),
  );
  return async (client, onSession = () => {}) => {
    verdict = 'refused as before';
    const socket = connect({ ...client, host: '127.0.0.1', port: at, rejectUnauthorized: false });
    await new Promise((resolve) =>
      socket
        .on('session', onSession)
        .on('error', () => {})
        .on('close', resolve)
        .resume(),
    );
    return verdict;
  };
}

function sending({ cert, key }: KeyPair, ...chain: readonly TestCa[]): KeyPair {
  return { key, cert: cert + chain.map(({ pair }) => pair.cert).join('') };
}

const REVOKED = 'its certificate is revoked';
const UNKNOWN = /^its certificate is not valid: its CA is not in the CA file/;

test('trusting an intermediate CA does not extend trust to other CAs under the same root', async (t) => {
  const root = new TestCa(t, 'root');
  const [ours, sister] = [new TestCa(t, 'ours', root), new TestCa(t, 'sister', root)];
  const visit = await port(t, { caFile: ours.caFile });
  const anna = ours.issue('anna', 'client');
  for (const chain of [[], [ours], [ours, root]]) assert.equal(await visit(sending(anna, ...chain)), 'user anna');
  assert.match(await visit(sending(sister.issue('eve', 'client'), sister, root)), UNKNOWN);
});

test('adding a leaf certificate to the CA file makes only that certificate trusted', async (t) => {
  const ca = new TestCa(t);
  const anna = ca.issue('anna', 'client');
  const visit = await port(t, { caFile: anna.certFile });
  assert.equal(await visit(anna), 'user anna');
  assert.match(await visit(ca.issue('eve', 'client')), UNKNOWN);
});

test("a member's certificate chain can be in any order, but must lead to the peer CA", async (t) => {
  const root = new TestCa(t, 'root');
  const [ofMembers, sister] = [new TestCa(t, 'members', root), new TestCa(t, 'sister', root)];
  const upper = new TestCa(t, 'upper', ofMembers);
  const issuing = new TestCa(t, 'issuing', upper);
  const visit = await port(t, { caFile: root.caFile }, { caFile: ofMembers.caFile });
  const member = issuing.issue('n2', 'server');
  assert.equal(await visit(sending(member, issuing, upper)), 'member');
  assert.equal(await visit(sending(member, upper, issuing)), 'member');
  assert.equal(await visit(sending(sister.issue('n3', 'server'), sister)), 'user n3');
});

test('a certificate that falsely claims to be issued by the peer CA does not authenticate a member', async (t) => {
  const [clients, members] = [new TestCa(t, 'clients'), new TestCa(t, 'members')];
  const visit = await port(t, { caFile: clients.caFile }, { caFile: members.caFile });
  // The link has the name and the key of the clients' CA, and its signer has merely the name of the members' CA.
  const namesake = new TestCa(t, 'members');
  const link = openssl(
    namesake,
    'link',
    ['-subj', '/CN=clients', '-key', namesake.write('k', clients.pair.key)],
    ['basicConstraints=CA:TRUE', 'authorityKeyIdentifier=none'],
  );
  const { cert, key } = clients.issue('anna', 'server');
  assert.equal(await visit({ key, cert: cert + link.cert }), 'user anna');
});

test('certificates from a revoked intermediate CA are rejected even if the CA file lists that CA', async (t) => {
  const root = new TestCa(t, 'root');
  const issuing = new TestCa(t, 'issuing', root);
  const crlFile = root.write('list', root.revoke({ certFile: issuing.caFile }));
  const anna = issuing.issue('anna', 'client');
  const visit = await port(t, { caFile: root.caFile, crlFile });
  assert.equal(await visit(sending(anna, issuing)), REVOKED);
  assert.equal(await visit(root.issue('bob', 'client')), 'user bob');
  assert.equal(await (await port(t, { caFile: issuing.caFile, crlFile }))(anna), REVOKED);
});

test('a revoked member certificate is not accepted as a user certificate', async (t) => {
  const root = new TestCa(t, 'root');
  const issuing = new TestCa(t, 'issuing', root);
  const member = issuing.issue('root', 'server');
  const crlFile = root.write('list', issuing.revoke(member));
  for (const { caFile } of [new TestCa(t, 'clients'), root]) {
    const visit = await port(t, { caFile }, { caFile: root.caFile, crlFile });
    assert.equal(await visit(sending(member, issuing)), REVOKED);
  }
});

/** Issues a certificate with OpenSSL, for what makeCertificate() cannot do. */
function openssl(ca: TestCa, name: string, words: readonly string[], extensions: readonly string[] = []): IssuedFiles {
  const [certFile, keyFile] = [path.join(ca.dir, `${name}.crt`), path.join(ca.dir, `${name}.key`)];
  const signer = ['-CA', ca.caFile, '-CAkey', ca.write('ca.key', ca.pair.key)];
  const added = extensions.flatMap((extension) => ['-addext', extension]);
  const output = ['-nodes', '-days', '2', '-out', certFile, '-keyout', keyFile];
  execFileSync('openssl', ['req', '-x509', ...words, ...signer, ...added, ...output], { stdio: 'pipe' });
  return { certFile, keyFile, cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
}

function numbered(ca: TestCa, name: string): IssuedFiles {
  return openssl(ca, name, ['-newkey', 'ed25519', '-subj', `/CN=${name}`, '-set_serial', '0x1000']);
}

test("a CRL does not revoke another CA's certificate that has the same serial number", async (t) => {
  const [one, other] = [new TestCa(t, 'one'), new TestCa(t, 'other')];
  const [anna, bob, carol] = [numbered(one, 'anna'), numbered(other, 'bob'), other.issue('carol', 'client')];
  const caFile = one.write('both', one.pair.cert + other.pair.cert);
  const visit = await port(t, { caFile, crlFile: one.write('list', one.revoke(anna)) });
  assert.deepEqual([await visit(anna), await visit(bob)], [REVOKED, 'user bob']);
  // A random serial number names one certificate, whichever CA has made the list.
  assert.equal(await (await port(t, { caFile, crlFile: one.write('next', one.revoke(carol)) }))(carol), REVOKED);
});

test('a client with an expired certificate cannot reconnect through session resumption', async (t) => {
  const ca = new TestCa(t);
  const visit = await port(t, { caFile: ca.caFile });
  const brief = makeCertificate({ commonName: 'anna', use: 'client', days: 3 / 86_400 }, ca.pair);
  const sessions = new Map<'TLSv1.2' | 'TLSv1.3', Buffer>();
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    assert.equal(await visit({ ...brief, maxVersion }, (session) => sessions.set(maxVersion, session)), 'user anna');
  }
  await waitUntil(() => Date.now() > Date.parse(new X509Certificate(brief.cert).validTo) + 1000);
  const verdicts = [];
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    verdicts.push(await visit({ ...brief, maxVersion, session: sessions.get(maxVersion) }));
  }
  assert.deepEqual(verdicts, [
    'its certificate is not valid: the certificate or its CA has expired',
    'refused as before',
  ]);
});

test('a client with a server-only certificate is rejected with a clear reason', async (t) => {
  const ca = new TestCa(t);
  const unfit = openssl(ca, 'web', ['-newkey', 'ed25519', '-subj', '/CN=web'], ['extendedKeyUsage=serverAuth']);
  assert.match(
    await (await port(t, { caFile: ca.caFile }))(unfit),
    /it is not a client certificate: .* lacks clientAuth/,
  );
  const { certFile, keyFile } = unfit;
  assert.deepEqual((await load(t, { certFile, keyFile })).keyUsageProblems('serverAuth', 'clientAuth'), [
    `${certFile} is not valid for clients: its extended key usage lacks clientAuth`,
  ]);
});

test("an outgoing connection is closed when a new CRL revokes the server's certificate", async (t) => {
  const root = new TestCa(t, 'root');
  const [ours, sister] = [new TestCa(t, 'ours', root), new TestCa(t, 'sister', root)];
  const credentials = await load(t, { caFile: ours.caFile, optionalCrlFile: path.join(ours.dir, 'list') });
  const transport = new TlsTransport(credentials, { refused: () => {}, failed: () => {} });
  t.after(() => transport.close());
  const serving = async (options: ServerOptions): Promise<string> =>
    `127.0.0.1:${await listening(
      t,
      createSecureServer(options, (socket) => socket.on('error', () => {}).write('hello')),
    )}`;
  const member = ours.issue('n2', 'server');
  const [address, stranger] = [await serving(member), await serving(sending(sister.issue('n3', 'server'), sister))];
  await assert.rejects(once(transport.dial(stranger), 'data'), { code: 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY' });
  const socket = transport.dial(address);
  t.after(() => socket.destroy());
  await once(socket, 'data');
  const ended = assert.rejects(once(socket, 'close'), { message: REVOKED });
  ours.write('list', ours.revoke(member));
  await credentials.reload();
  await ended;
  await assert.rejects(once(transport.dial(address), 'data'), { message: REVOKED });
});

test("a wildcard certificate is matched against the peer's canonical host name from the hosts file", async (t) => {
  // reverse() returns only the aliases of such a line.
  t.mock.method(dns, 'reverse', () => Promise.resolve(['m0']));
  t.mock.method(dns, 'lookupService', () => Promise.resolve({ hostname: 'm0.kv.test', service: '0' }));
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const ca = new TestCa(t);
  const from = (host: string): Promise<boolean> =>
    matchesSourceAddress(new X509Certificate(ca.issue('peer', 'server', [host]).cert), '127.0.0.1');
  assert.deepEqual([await from('*.kv.test'), await from('*.other.test')], [true, false]);
});

test('intermediate certificates missing from the certificate file are taken from the CA file', async (t) => {
  const root = new TestCa(t, 'root');
  const upper = new TestCa(t, 'upper', root);
  const issuing = new TestCa(t, 'issuing', upper);
  const { certFile, keyFile } = issuing.issue('server', 'server');
  const caFile = root.write('all', [root, upper, issuing].map(({ pair }) => pair.cert).join(''));
  const { server } = await load(t, { certFile, keyFile, caFile });
  const socket = connect({
    host: '127.0.0.1',
    port: await listening(t, createSecureServer(server)),
    ca: root.pair.cert,
  });
  t.after(() => socket.destroy());
  await once(socket, 'secureConnect');
});

test('a handshake timeout is reported, but a client disconnect during the handshake is not', async (t) => {
  const reasons: string[] = [];
  const acceptor = new TlsAcceptor({
    credentials: await load(t, {}),
    handshakesMax: 8,
    handshakeTimeoutMs: 1_000,
    onSecure: () => {},
    onRefused: (reason) => reasons.push(reason),
  });
  t.after(() => acceptor.close());
  const at = await listening(
    t,
    createServer({ allowHalfOpen: true }, (socket) => acceptor.accept(socket)),
  );

  await once(
    createConnection(at, '127.0.0.1')
      .end(Buffer.from([0x16, 3, 1]))
      .resume(),
    'close',
  );
  assert.equal(reasons.join(), '');
  await once(createConnection(at, '127.0.0.1').resume(), 'close');
  assert.equal(reasons.length, 1);
});
