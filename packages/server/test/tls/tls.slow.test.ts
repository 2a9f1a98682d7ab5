/**
 * Tests that the client port serves several protocols over TLS, admits the right clients, and maps each to the right
 * user.
 */
import assert from 'node:assert/strict';
import { request } from 'node:https';
import { connect as connectPlainly } from 'node:net';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect } from 'node:tls';
import type { TlsOptions } from '@quorate/io';
import { TlsAcceptor, type TlsAcceptorOptions, TlsCredentials } from '@quorate/io/tls';
import { type IssuedFiles, TestCa } from '@quorate/testkit';
import { formatAddress, parseAddress } from '../../src/config/address.js';
import { HttpServer, type ListenerOptions } from '../../src/http/server.js';
import type { HttpRequest } from '../../src/http/types.js';

const TEXT = { status: 200, contentType: 'text/plain', body: 'fine' };

interface Secured {
  readonly address: string;
  readonly requests: HttpRequest[];
  readonly refusals: string[];
  readonly credentials: TlsCredentials;
}

/** Starts a TLS server that answers and records every request. */
async function secured(
  t: TestContext,
  options: TlsOptions,
  more: Partial<TlsAcceptorOptions> & Pick<ListenerOptions, 'servesPlainly'> = {},
): Promise<Secured> {
  const requests: HttpRequest[] = [];
  const refusals: string[] = [];
  const credentials = await TlsCredentials.load(options);
  const handler = {
    readsBody: () => false,
    advertisedAddresses: () => [],
    handle: (one: HttpRequest) => {
      requests.push(one);
      return TEXT;
    },
  };
  const server = new HttpServer(handler, {
    bodyBytesMax: 2048,
    httpTimeoutMs: 30_000,
    writeTimeoutMs: 30_000,
    requestsMax: 100,
    connectionsMax: 100,
    tls: {
      namesUsers: true,
      accept: (given) =>
        new TlsAcceptor({ credentials, handshakesMax: 32, onRefused: (why) => refusals.push(why), ...given, ...more }),
    },
  });
  const { servesPlainly } = more;
  const address = formatAddress(await server.listen('localhost:0', { tls: true, servesPlainly }));
  t.after(async () => {
    credentials.close();
    server.destroyConnections();
    await server.drain();
  });
  return { address, requests, refusals, credentials };
}

function at(address: string): { readonly host: string; readonly port: number } {
  return parseAddress(address) ?? assert.fail(address);
}

function get(address: string, path: string, options: ConnectionOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ ...options, ...at(address), path, agent: false }, (incoming) => {
      incoming.resume();
      incoming.once('end', () => resolve(incoming.statusCode ?? 0));
    });
    outgoing.once('error', reject);
    outgoing.end();
  });
}

function presenting({ cert, key }: IssuedFiles, ca: TestCa): ConnectionOptions {
  return { cert, key, ca: ca.pair.cert };
}

test('both HTTP parsers expose the common name of the client certificate', async (t) => {
  const ca = new TestCa(t);
  const { address, requests } = await secured(t, { ...ca.issue('n1', 'server'), caFile: ca.caFile });
  const alice = presenting(ca.issue('alice', 'client'), ca);
  assert.equal(await get(address, '/key/a', alice), 200);
  assert.equal(await get(address, '/other', alice), 200);
  assert.deepEqual(
    requests.map(({ path, peer }) => [path, peer?.certificateName, peer?.isMember]),
    [
      ['/key/a', 'alice', false],
      ['/other', 'alice', false],
    ],
  );
});

test('a client is rejected if its certificate is missing or signed by an untrusted CA', async (t) => {
  const [ca, other] = [new TestCa(t), new TestCa(t, 'other CA')];
  const { address, requests, refusals } = await secured(t, { ...ca.issue('n1', 'server'), caFile: ca.caFile });
  await assert.rejects(get(address, '/key/a', { ca: ca.pair.cert }));
  await assert.rejects(get(address, '/key/a', presenting(other.issue('alice', 'client'), ca)));
  assert.deepEqual(requests, []);
  assert.match(refusals[0] ?? '', /^it presented no certificate$/);
  assert.match(refusals[1] ?? '', /^its certificate is not valid: /);
});

const RULES: readonly (readonly [rule: Partial<TlsOptions>, refusal: RegExp])[] = [
  [{ allowedNames: ['n1', 'n2'] }, /^its certificate has the common name "n22", which is not allowed$/],
  [{ allowedHosts: ['n1.test', 'n2.test'] }, /^its certificate does not match any allowed host name$/],
  [{ allowedHosts: ['127.0.0.1'] }, /^its certificate does not match any allowed host name$/],
  [{ checkSource: true }, /^its certificate is not valid for (127\.0\.0\.1|::1)$/],
];

for (const [rule, refusal] of RULES) {
  test(`a certificate from a trusted CA is rejected if it does not match the allowlist ${JSON.stringify(rule)}`, async (t) => {
    const ca = new TestCa(t);
    const { address, requests, refusals } = await secured(t, {
      ...ca.issue('n1', 'server'),
      caFile: ca.caFile,
      ...rule,
    });
    const fitting = ca.issue('n2', 'server', ['n2.test', '127.0.0.1', '::1']);
    // This certificate lists no host name, because the server would look that name up in DNS when it checks the
    // client's address.
    const other = ca.issue('n22', 'server', ['127.0.0.2']);
    assert.equal(await get(address, '/a', presenting(fitting, ca)), 200);
    await assert.rejects(get(address, '/b', presenting(other, ca)));
    assert.equal(requests.length, 1);
    assert.match(refusals.join(), refusal);
  });
}

test('a plaintext request to a TLS port gets an error saying that the server uses HTTPS', async (t) => {
  const ca = new TestCa(t);
  const { address, requests } = await secured(t, ca.issue('n1', 'server'), {
    servesPlainly: (path) => path === '/livez',
  });
  assert.equal((await fetch(`http://${address}/livez`)).status, 200);
  const refused = await fetch(`http://${address}/key/a`);
  assert.equal(await refused.text(), 'Client sent an HTTP request to an HTTPS server.\n');
  assert.deepEqual([refused.status, requests.length], [400, 1]);
});

test('members authenticate on the client port with their peer certificates', async (t) => {
  const [ca, peerCa] = [new TestCa(t), new TestCa(t, 'CA of members')];
  const members = await TlsCredentials.load({ ...peerCa.issue('n1', 'server'), caFile: peerCa.caFile });
  t.after(() => members.close());
  const { address, requests } = await secured(t, { ...ca.issue('n1', 'server'), caFile: ca.caFile }, { members });
  assert.equal(await get(address, '/a', presenting(peerCa.issue('n2', 'server'), ca)), 200);
  assert.equal(await get(address, '/b', presenting(ca.issue('alice', 'client'), ca)), 200);
  assert.deepEqual(
    requests.map(({ peer }) => [peer?.certificateName, peer?.isMember]),
    [
      [undefined, true],
      ['alice', false],
    ],
  );
});

test('a client certificate cannot be used to act as a member, even if clients and members share a CA', async (t) => {
  const ca = new TestCa(t);
  const files = { ...ca.issue('n1', 'server'), caFile: ca.caFile };
  const members = await TlsCredentials.load(files);
  t.after(() => members.close());
  const { address, requests } = await secured(t, files, { members });
  await get(address, '/a', presenting(ca.issue('n2', 'server'), ca));
  await get(address, '/b', presenting(ca.issue('alice', 'client'), ca));
  assert.deepEqual(
    requests.map(({ peer }) => [peer?.certificateName, peer?.isMember]),
    [
      ['n2', true],
      ['alice', false],
    ],
  );
});

test('idle clients and stalled TLS handshakes do not block other clients', async (t) => {
  const ca = new TestCa(t);
  const { address } = await secured(t, ca.issue('n1', 'server'), { handshakesMax: 2 });
  const sockets = Array.from({ length: 4 }, (_, index) => {
    const socket = connectPlainly(at(address)).on('error', () => {});
    if (index > 0) socket.write(Buffer.from([0x16, 3, 1]));
    return socket;
  });
  t.after(() => sockets.forEach((socket) => socket.destroy()));
  assert.equal(await get(address, '/a', { ca: ca.pair.cert }), 200);
});

test('a TLS port that does not serve gRPC negotiates HTTP/1.1', async (t) => {
  const ca = new TestCa(t);
  const { address } = await secured(t, ca.issue('n1', 'server'));
  const protocols = [];
  for (const ALPNProtocols of [['h2'], ['h2', 'http/1.1'], ['http/1.1'], undefined]) {
    const socket = connect({ ...at(address), ca: ca.pair.cert, ...(ALPNProtocols && { ALPNProtocols }) });
    await new Promise((resolve, reject) => socket.once('secureConnect', resolve).once('error', reject));
    protocols.push(socket.alpnProtocol);
    socket.destroy();
  }
  assert.deepEqual(protocols, ['h2', 'http/1.1', 'http/1.1', false]);
});

test('GHSA-3wh4-j44w-pg92: a revoked certificate is rejected on every protocol, even on session resumption', async (t) => {
  const ca = new TestCa(t);
  const crlFile = ca.write('revoked.pem', ca.revoke());
  const { address, credentials } = await secured(t, { ...ca.issue('n1', 'server'), caFile: ca.caFile, crlFile });
  const stolen = ca.issue('stolen', 'client');
  const isServed = (options: ConnectionOptions): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect({ ...at(address), ...presenting(stolen, ca), ...options });
      socket.once('session', (given) => (session = given));
      socket.on('error', () => resolve(false));
      socket.on('close', () => resolve(false));
      socket.write('GET /a HTTP/1.1\r\nHost: x\r\n\r\n');
      socket.once('data', () => {
        resolve(true);
        socket.destroy();
      });
    });
  let session: Buffer | undefined;
  const ways: readonly ConnectionOptions[] = [
    { ALPNProtocols: ['http/1.1'] },
    { ALPNProtocols: ['h2'] },
    { maxVersion: 'TLSv1.2' },
  ];
  for (const way of ways) assert.equal(await isServed(way), true);
  const open = connect({ ...at(address), ...presenting(stolen, ca) });
  open.on('error', () => {}).write('GET /a HTTP/1.1\r\nHost: x\r\n\r\n');
  await new Promise((resolve) => open.once('data', resolve));
  const isClosed = new Promise((resolve) => open.once('close', resolve));
  ca.write('revoked.pem', ca.revoke(stolen));
  await credentials.reload();
  await isClosed;
  for (const way of ways) assert.equal(await isServed(way), false);
  assert.equal(await isServed({ session }), false);
});
