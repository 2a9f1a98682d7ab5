/** The client rereads its certificates for each new connection. */
import assert from 'node:assert/strict';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { TestCa } from '@quorate/replica/testing';
import { configOf } from '../src/arguments/client-options.js';
import { Client, type TlsOptions } from '../src/index.js';
import { Endpoints } from '../src/transport/endpoints.js';
import { succeed } from './fake-server.js';

test('a client uses new certificates without a restart, and the last ones while a file is half written', async (t) => {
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
    await client.kv.get('a');
  };
  await client.kv.get('a');
  const next = ca.issue('next', 'client');
  ca.write('client.crt', next.cert);
  await reconnect();
  ca.write('client.key', next.key);
  await reconnect();
  assert.deepEqual(names, ['client', 'client', 'next']);
  assert.throws(() => new Client({ endpoints: [endpoint], tls: { caFile: `${ca.caFile}.none` } }), /tls: ENOENT/);
});

/** Tries to connect, and rejects with the cause if that fails. */
async function dial(endpoint: string, tls: TlsOptions): Promise<void> {
  const { origins, security, settings } = configOf({ endpoints: [endpoint], tls });
  const leaseClock = { hasLeases: false, endExpired: () => 0 };
  await new Endpoints(origins, { settings, security, leaseClock }).any();
}

test('errors of certificates say what to do', async (t) => {
  const [ca, other] = [new TestCa(t), new TestCa(t, 'other CA')];
  const server = createSecureServer({ ...ca.issue('server', 'server'), ca: ca.pair.cert, requestCert: true });
  server.on('stream', (stream) => succeed(stream));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { certFile, keyFile } = ca.issue('client', 'client');
  const rows: readonly (readonly [string, TlsOptions, RegExp])[] = [
    [`https://${address}`, { caFile: ca.caFile }, /it may need a certificate/],
    [`https://${address}`, { caFile: other.caFile, certFile, keyFile }, /of an unknown CA \(tls.caFile\)/],
    [address, {}, /if the server uses TLS, the endpoint begins with https/],
    [address, { certFile: keyFile, keyFile: certFile }, /client.key, .*client.crt: no start line/],
    [address, { certFile, keyFile: other.issue('x', 'client').keyFile }, /the key does not belong to the certificate/],
  ];
  for (const [endpoint, tls, expected] of rows) await assert.rejects(dial(endpoint, tls), expected);
});
