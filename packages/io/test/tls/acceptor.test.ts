/**
 * Tests TLS handshakes with clients that have not been identified yet: the timeout, the limit on concurrent handshakes,
 * and the allowed ciphers.
 */
import assert from 'node:assert/strict';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect as connectSecurely } from 'node:tls';
import { TestCa } from '@quorate/testkit';
import { LogRateLimiter } from '../../src/system/log-rate-limiter.js';
import { TlsAcceptor } from '../../src/tls/acceptor.js';
import { TlsCredentials } from '../../src/tls/credentials.js';

async function accepting(t: TestContext, handshakesMax: number, handshakeTimeoutMs: number): Promise<[number, TestCa]> {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('a', 'server');
  const credentials = await TlsCredentials.load({ certFile, keyFile });
  const acceptor = new TlsAcceptor({
    credentials,
    handshakesMax,
    handshakeTimeoutMs,
    onSecure: (socket) => socket.end('hello'),
    onRefused: () => {},
  });
  const server = createServer((socket) => acceptor.accept(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    acceptor.close();
    credentials.close();
    server.close();
  });
  return [(server.address() as { readonly port: number }).port, ca];
}

function silent(port: number, head: readonly number[]): Promise<Socket> {
  const socket = connect(port, '127.0.0.1', () => socket.write(Buffer.from(head)));
  socket.on('error', () => {});
  return new Promise((resolve) => socket.once('close', () => resolve(socket)).resume());
}

test('GHSA-6vch-q96h-7gc3: a client that does not finish its handshake in time is disconnected', async (t) => {
  const [port] = await accepting(t, 1, 100);
  await Promise.all([silent(port, []), silent(port, [0x16, 3, 1]), silent(port, [0x16, 3, 1, 0, 200])]);
});

test('clients that exceed the limit on concurrent handshakes are queued and served later', async (t) => {
  const [port, ca] = await accepting(t, 2, 5_000);
  const greetings = Array.from({ length: 20 }, async () => {
    const socket = connectSecurely({ port, host: '127.0.0.1', ca: ca.pair.cert });
    let text = '';
    for await (const chunk of socket) text += String(chunk);
    return text;
  });
  assert.deepEqual(new Set(await Promise.all(greetings)), new Set(['hello']));
});

test('GHSA-5x4g-q5rc-36jp: a cipher suite without forward secrecy is rejected and named in the error', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('a', 'server');
  for (const name of ['TLS_RSA_WITH_AES_128_CBC_SHA', 'TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA']) {
    const loaded = TlsCredentials.load({ certFile, keyFile, cipherSuites: [name] });
    await assert.rejects(loaded, new RegExp(`the cipher suite ${name} is unknown or insecure; allowed: TLS_ECDHE`));
  }
});

test('the log rate limiter allows each message once per minute', () => {
  let nowMs = 0;
  const reports = new LogRateLimiter(() => nowMs);
  assert.deepEqual([reports.allows('a'), reports.allows('a'), reports.allows('b')], [true, false, true]);
  nowMs = 60_000;
  assert.equal(reports.allows('a'), true);
});
