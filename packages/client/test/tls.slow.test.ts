/** The client rereads its certificates for each new connection. */

import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { createSecureServer } from 'node:http2';
import { type AddressInfo, createServer as createPlainServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { createServer, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { TestCa } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { skipWithout } from '@quorate/testkit/common/tools';
import { configOf } from '../src/arguments/client-options.js';
import { Client, type TlsOptions } from '../src/index.js';
import { Endpoints } from '../src/transport/endpoints.js';
import { succeed } from './fake-server.js';

test('a client switches to a new certificate once both the certificate and key files have been replaced', async (t) => {
  const ca = new TestCa(t);
  const server = createSecureServer({ ...ca.issue('server', 'server'), ca: ca.pair.cert, requestCert: true });
  const names: unknown[] = [];
  server.on('secureConnection', (socket: TLSSocket) => names.push(socket.getPeerCertificate().subject.CN));
  server.on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());

  const { certFile, keyFile } = ca.issue('client', 'client');
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client({ endpoints: [endpoint], tls: { caFile: ca.caFile, certFile, keyFile } });
  t.after(() => client.close());
  const sessions: { close(): void }[] = [];
  server.on('session', (session) => sessions.push(session));
  const reconnect = async (): Promise<void> => {
    for (const session of sessions.splice(0)) session.close();
    await storeOf(client).kv.get('a');
  };
  await storeOf(client).kv.get('a');
  const next = ca.issue('next', 'client');
  ca.write('client.crt', next.cert);
  await reconnect();
  ca.write('client.key', next.key);
  await reconnect();
  assert.deepEqual(names, ['client', 'client', 'next']);
  assert.throws(
    () => new Client({ endpoints: [endpoint], tls: { caFile: `${ca.caFile}.none` } }),
    /tls: .* cannot be read: ENOENT/,
  );
});

/** Tries to connect, and rejects with the cause if that fails. */
async function dial(endpoint: string, tls: TlsOptions): Promise<void> {
  const { origins, security, settings } = configOf({ endpoints: [endpoint], tls });
  const leaseClock = { endExpired: () => 0 };
  await new Endpoints(origins, { settings, security, leaseClock, probe: () => Promise.resolve(true) }).any();
}

test('certificate errors include advice on how to fix them', async (t) => {
  const [ca, other] = [new TestCa(t), new TestCa(t, 'other CA')];
  const server = createSecureServer({ ...ca.issue('server', 'server'), ca: ca.pair.cert, requestCert: true });
  server.on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { certFile, keyFile, key } = ca.issue('client', 'client');
  const pem = { type: 'pkcs8', format: 'pem' } as const;
  const locked = createPrivateKey(key).export({ ...pem, cipher: 'aes-256-cbc', passphrase: 'secret' });
  const forServers = ca.write('web.crt', '');
  const signer = ['-CA', ca.caFile, '-CAkey', ca.write('ca.key', ca.pair.key)];
  const request = ['req', '-x509', '-key', keyFile, '-subj', '/CN=web', '-addext', 'extendedKeyUsage=serverAuth'];
  execFileSync('openssl', [...request, ...signer, '-out', forServers], { stdio: 'pipe' });
  const rows: readonly (readonly [string, TlsOptions, RegExp])[] = [
    [`https://${address}`, { caFile: ca.caFile }, /the client certificate may be missing/],
    [`https://${address}`, { caFile: other.caFile, certFile, keyFile }, /signed by an unknown CA \(tls.caFile\)/],
    [address, {}, /would have no effect on http:.*write https:/],
    [
      `https://${address}`,
      { certFile: keyFile, keyFile: certFile },
      /client.key cannot be used: expected a certificate, but found a private key/,
    ],
    [
      `https://${address}`,
      { certFile, keyFile: other.issue('x', 'client').keyFile },
      /the key does not match the certificate/,
    ],
    [
      `https://${address}`,
      { certFile, key: generateKeyPairSync('ed25519').privateKey.export(pem) },
      /the key does not match/,
    ],
    [
      `https://${address}`,
      { certFile, keyFile: ca.write('locked.key', String(locked)) },
      /locked.key .* the key has a passphrase/,
    ],
    [`https://${address}`, { certFile, key: locked, passphrase: 'other' }, /the option key .* the passphrase is wrong/],
    [
      `https://${address}`,
      { ca: new X509Certificate(ca.pair.cert).raw },
      /the option ca cannot be used: expected PEM, but found DER/,
    ],
    [`https://${address}`, { caFile: ca.caFile, certFile: forServers, keyFile }, /web.crt is not valid for clients/],
  ];
  for (const [endpoint, tls, expected] of rows) await assert.rejects(dial(endpoint, tls), expected);
});

test('a connection reset right after the TLS handshake is reported as a client certificate problem', async (t) => {
  const ca = new TestCa(t);
  const server = createServer({ ...ca.issue('server', 'server'), ALPNProtocols: ['h2'] });
  server.on('connection', (socket: Socket) => server.once('secureConnection', () => socket.resetAndDestroy()));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await assert.rejects(dial(endpoint, { caFile: ca.caFile }), /the client certificate may be missing/);
});

test('a connection error for an https:// endpoint suggests checking the load balancer or proxy', async (t) => {
  const ca = new TestCa(t);
  const balancer = createPlainServer((socket) => socket.resume().end());
  const proxy = createServer(ca.issue('server', 'server'), (socket) => {
    socket.on('error', () => undefined).resume();
    socket.end('HTTP/1.1 400 Bad Request\r\n\r\n');
  });
  for (const [server, expected] of [
    [balancer, /during the TLS handshake\. If the endpoint is a load balancer/],
    [proxy, /a proxy must forward TCP or gRPC/],
  ] as const) {
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    t.after(() => server.close());
    const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    await assert.rejects(dial(endpoint, { caFile: ca.caFile }), expected);
  }
});

test('a client that trusts an intermediate CA rejects server certificates issued by a sibling CA', async (t) => {
  const root = new TestCa(t, 'root');
  const [ours, sister] = [new TestCa(t, 'ours', root), new TestCa(t, 'sister', root)];
  const server = createSecureServer(ours.issue('server', 'server'));
  server.on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const tls of [{ caFile: ours.caFile }, { ca: [sister.pair.cert, Buffer.from(ours.pair.cert)] }]) {
    const client = new Client({ endpoints: [endpoint], tls });
    t.after(() => client.close());
    assert.equal(await storeOf(client).kv.get('a'), undefined);
  }
  await assert.rejects(dial(endpoint, { caFile: sister.caFile }), /signed by an unknown CA/);
});

test('revocation lists are checked for the whole chain when an intermediate CA is used', async (t) => {
  const root = new TestCa(t, 'root');
  const issuing = new TestCa(t, 'issuing', root);
  const own = issuing.issue('server', 'server');
  const server = createSecureServer(own);
  server.on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const revoking = (revoked: typeof own): { ca: string; crl: string[] } => ({
    ca: root.pair.cert + issuing.pair.cert,
    crl: [root.revoke(root.issue('other', 'server')), issuing.revoke(revoked)],
  });
  const client = new Client({ endpoints: [endpoint], tls: revoking(issuing.issue('other', 'server')) });
  t.after(() => client.close());
  await assert.rejects(dial(endpoint, revoking(own)), /revoked/);
  assert.equal(await storeOf(client).kv.get('a'), undefined);
});

test("on Bun, the client verifies the server's host name and calls checkServerIdentity()", {
  skip: skipWithout('bun'),
}, async (t) => {
  const ca = new TestCa(t);
  const server = createSecureServer(ca.issue('server', 'server', ['member.test']));
  let requests = 0;
  server.on('stream', (stream) => {
    requests += 1;
    succeed(stream);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const program = `
    import { Client, ClientStore } from ${JSON.stringify(new URL('../src/index.js', import.meta.url))};
    const endpoints = ['https://127.0.0.1:${(server.address() as AddressInfo).port}'];
    for (const given of [
      {},
      { servername: 'other.test' },
      { servername: 'member.test', checkServerIdentity: () => new Error('not pinned') },
      { servername: 'member.test' },
      { checkServerIdentity: () => undefined },
      { rejectUnauthorized: false },
    ]) {
      const tls = { caFile: ${JSON.stringify(ca.caFile)}, ...given };
      // The long pause between attempts makes the first failure final.
      const client = new Client({ endpoints, tls, backoffMs: 60_000, backoffMaxMs: 60_000 });
      console.log(await new ClientStore(client).kv.get('a').then(() => 'accepted', (error) => error.message));
      await client.close();
    }`;
  const { stdout } = await promisify(execFile)('bun', ['--eval', program]);
  assert.deepEqual(stdout.match(/does not match|not pinned|accepted/g), [
    'does not match',
    'does not match',
    'not pinned',
    'accepted',
    'accepted',
    'accepted',
  ]);
  assert.equal(requests, 3);
});

test('the tls.crl option is rejected on Bun and Deno, which would silently ignore it', (t) => {
  const ca = new TestCa(t);
  const options = { endpoints: ['https://a:1'], tls: { crl: ca.revoke(ca.issue('server', 'server')) } };
  for (const runtime of ['bun', 'deno']) {
    Reflect.set(process.versions, runtime, '1.0.0');
    try {
      assert.throws(() => new Client(options), { outcome: 'invalid', message: /tls.crl requires Node.js/ });
    } finally {
      Reflect.deleteProperty(process.versions, runtime);
    }
  }
});
