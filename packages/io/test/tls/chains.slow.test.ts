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
import { describe, type TestContext, test } from 'node:test';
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

function dateOf(days: number): string {
  return new Date(Date.now() + days * 86_400_000).toISOString().replaceAll(/^\d\d|[-:T]|\.\d+/g, '');
}

/** Certifies the name and the key of `ca` once more, for the days `from` to `to`, counted from now. */
function reissue(
  ca: TestCa,
  by: TestCa,
  from: number,
  to: number,
  isCa = true,
): Pick<IssuedFiles, 'cert' | 'certFile'> {
  const run = (...words: string[]): string =>
    execFileSync('openssl', words, { cwd: by.dir, encoding: 'utf8', stdio: 'pipe' });
  const own = 'database=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=any\nx509_extensions=added';
  by.write(
    'config',
    `[ca]\ndefault_ca=own\n[own]\n${own}\n[any]\ncommonName=supplied\n[added]\nbasicConstraints=CA:${isCa}\n`,
  );
  by.write('index', '');
  by.write('request', run('x509', '-x509toreq', '-in', ca.caFile, '-signkey', ca.write('ca.key', ca.pair.key)));

  const signer = ['-cert', by.caFile, '-keyfile', by.write('ca.key', by.pair.key)];
  const dates = ['-startdate', dateOf(from), '-enddate', dateOf(to)];
  const cert = run('ca', '-batch', '-notext', '-config', 'config', '-in', 'request', ...signer, ...dates);
  return { cert, certFile: by.write(`${new X509Certificate(cert).serialNumber}.crt`, cert) };
}

/** Returns a member's verdict on a server that it dials: `accepted`, or the reason for a refusal. */
async function dial(t: TestContext, own: Partial<TlsOptions>, server: KeyPair): Promise<string> {
  const transport = new TlsTransport(await load(t, own), { refused: () => {}, failed: () => {} });
  t.after(() => transport.close());
  const at = await listening(
    t,
    createSecureServer(server, (socket) => socket.on('error', () => {}).end('hello')),
  );
  const socket = transport.dial(`127.0.0.1:${at}`);
  return await once(socket, 'data')
    .then(
      () => 'accepted',
      (error: Error) => error.message,
    )
    .finally(() => socket.destroy());
}

describe('a chain with an expired intermediate CA', () => {
  type Sent = Pick<KeyPair, 'cert'>;
  const chainOf = ({ cert, key }: KeyPair, ...sent: Sent[]): KeyPair => ({
    key,
    cert: cert + sent.map((one) => one.cert).join(''),
  });

  function setUp(t: TestContext) {
    const root = new TestCa(t, 'root');
    const issuing = new TestCa(t, 'issuing', root);
    const [expired, renewed] = [reissue(issuing, root, -30, -1), reissue(issuing, root, -2, 20)];

    /** Checks the verdicts of a port and of a member that dials, with the intermediates in both orders. */
    async function expect(leaf: KeyPair, sent: Sent[], verdict: RegExp, crlFile?: string): Promise<void> {
      const own = { caFile: root.caFile, ...(crlFile && { crlFile }) };
      for (const order of [sent, sent.toReversed()]) {
        assert.match(await (await port(t, own))(chainOf(leaf, ...order)), verdict);
        assert.match(await dial(t, own, chainOf(leaf, ...order)), verdict);
      }
    }
    return { root, issuing, expired, renewed, leaf: issuing.issue('n2', 'server'), expect };
  }

  test('is accepted with the renewal of that CA', async (t) => {
    const { root, issuing, expired, renewed, leaf, expect } = setUp(t);
    await expect(leaf, [expired, renewed], /^(?:user n2|accepted)$/);
    await expect(leaf, [reissue(issuing, root, 5, 20), expired, renewed, root.pair], /^(?:user n2|accepted)$/);

    const lower = new TestCa(t, 'lower', issuing);
    await expect(lower.issue('n3', 'server'), [lower.pair, expired, renewed], /^(?:user n3|accepted)$/);
  });

  test('is refused without a renewal that is valid now', async (t) => {
    const { root, issuing, expired, leaf, expect } = setUp(t);
    await expect(leaf, [expired], /has expired/);
    await expect(leaf, [expired, reissue(issuing, root, 5, 20)], /has expired|has not started|not yet valid/);
  });

  test('is refused if the leaf has expired too, even if the CA file lists that leaf', async (t) => {
    const { root, issuing, expired, renewed, expect } = setUp(t);
    const leaf = issuing.issue('n2', 'server', undefined, -0.01);
    await expect(leaf, [expired, renewed], /has expired/);

    const visit = await port(t, { caFile: root.write('both', root.pair.cert + leaf.cert) });
    assert.equal(await visit(chainOf(leaf, expired, renewed)), 'its certificate chain is invalid');
  });

  test('is refused if the renewal or the leaf is revoked', async (t) => {
    const { root, issuing, expired, renewed, leaf, expect } = setUp(t);
    await expect(leaf, [expired, renewed], /is revoked/, root.write('of-root', root.revoke(renewed)));
    await expect(leaf, [expired, renewed], /is revoked/, root.write('of-issuing', issuing.revoke(leaf)));
  });

  test("is refused if the renewal or the leaf is a stranger's, or the renewal is no CA", async (t) => {
    const { root, issuing, expired, renewed, leaf, expect } = setUp(t);
    const refused = /has expired|not valid|unable to|self.signed|invalid|unsu/;
    // The stranger's CAs have the names of the real ones.
    const otherRoot = new TestCa(t, 'root');
    const otherIssuing = new TestCa(t, 'issuing', otherRoot);
    await expect(leaf, [expired, reissue(issuing, otherRoot, -2, 20), otherRoot.pair], refused);
    await expect(otherIssuing.issue('n2', 'server'), [expired, renewed, otherIssuing.pair, otherRoot.pair], refused);
    await expect(leaf, [expired, reissue(issuing, root, -2, 20, false)], refused);
  });

  test("does not make a member of a user whose only path to the members' CA has expired", async (t) => {
    const { root, issuing, expired, renewed, leaf } = setUp(t);
    const clients = new TestCa(t, 'clients');
    const visit = await port(t, { caFile: clients.caFile }, { caFile: root.caFile });
    assert.equal(await visit(chainOf(leaf, expired, reissue(issuing, clients, -2, 20))), 'user n2');
    assert.equal(await visit(chainOf(leaf, expired, renewed)), 'member');
  });
});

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
