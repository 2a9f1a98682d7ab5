/** Tests that a TLS connection with HTTP/2 serves gRPC and everything that HTTP/1.1 serves, under the same checks. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from 'node:http2';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connect as connectSecurely, type TLSSocket } from 'node:tls';
import { TlsAcceptor, TlsCredentials } from '@quorate/io/tls';
import { TestCa } from '@quorate/testkit';
import { base64, postJson, type RunningEtcd, runEtcd, until, yieldEventLoop } from '@quorate/testkit/servers/server';

interface Scene {
  readonly server: RunningEtcd;
  readonly session: ClientHttp2Session;
  readonly dial: () => Promise<TLSSocket>;
}

/** Connects as a proxy does, with an offer of both protocols, and with alice's certificate. */
async function scene(t: TestContext): Promise<Scene> {
  const ca = new TestCa(t);
  const credentials = await TlsCredentials.load({ ...ca.issue('n1', 'server'), caFile: ca.caFile });
  const sockets: TLSSocket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    credentials.close();
  });
  const server = await runEtcd(t, {
    isAudited: true,
    tls: {
      namesUsers: true,
      accept: (given) => new TlsAcceptor({ credentials, handshakesMax: 32, onRefused: () => {}, ...given }),
    },
  });
  const { cert, key } = ca.issue('alice', 'client');
  const dial = async (): Promise<TLSSocket> => {
    const port = Number(server.address.split(':').at(-1));
    const ALPNProtocols = ['h2', 'http/1.1'];
    const socket = connectSecurely({ host: 'localhost', port, ca: ca.pair.cert, cert, key, ALPNProtocols });
    sockets.push(socket);
    await once(socket, 'secureConnect');
    return socket;
  };
  const socket = await dial();
  assert.equal(socket.alpnProtocol, 'h2');
  const session = connect(`https://${server.address}`, { createConnection: () => socket }).on('error', () => {});
  return { server, session, dial };
}

function post(session: ClientHttp2Session, path: string, headers: OutgoingHttpHeaders = {}): ClientHttp2Stream {
  return session.request({ ':method': 'POST', ':path': path, ...headers });
}

async function responseOf(stream: ClientHttp2Stream): Promise<[status: number, body: string]> {
  const [headers] = await once(stream, 'response');
  return [headers[':status'], await text(stream)];
}

async function statusOf(stream: ClientHttp2Stream): Promise<number> {
  return (await responseOf(stream))[0];
}

function watch(session: ClientHttp2Session): ClientHttp2Stream {
  const stream = post(session, '/v3/watch').on('error', () => {});
  stream.write(JSON.stringify({ create_request: { key: base64('k') } }));
  return stream;
}

test('HEAD over HTTP/2 gets the status of GET, without a body', async (t) => {
  const { session } = await scene(t);
  const head = (path: string): Promise<unknown> => responseOf(session.request({ ':method': 'HEAD', ':path': path }));
  assert.deepEqual(await head('/livez'), [200, '']);
  assert.deepEqual(await head('/key/missing'), [404, '']);
});

test('a single HTTP/2 connection serves gRPC, the key API and the JSON gateway', async (t) => {
  const { session } = await scene(t);
  const value = base64('v'.repeat(1_000_000));
  const [status] = await responseOf(post(session, '/v3/kv/put').end(JSON.stringify({ key: base64('k'), value })));
  assert.equal(status, 200);
  const [, found] = await responseOf(post(session, '/v3/kv/range').end(JSON.stringify({ key: base64('k') })));
  assert.equal(JSON.parse(found).kvs[0].value, value);
  assert.equal((await responseOf(session.request({ ':path': '/key/missing' })))[0], 404);
  const call = post(session, '/etcdserverpb.Maintenance/Status', { 'content-type': 'application/grpc' });
  const [trailers] = await once(call.end(Buffer.alloc(5)).resume(), 'trailers');
  assert.equal(trailers['grpc-status'], '0');
});

test("an HTTP/2 request carries its client's certificate and address", async (t) => {
  const { server, session } = await scene(t);
  for (const [path, body] of [
    ['user/add', { name: 'root', options: { no_password: true } }],
    ['user/add', { name: 'alice', options: { no_password: true } }],
    ['role/add', { name: 'root' }],
    ['user/grant', { user: 'root', role: 'root' }],
    ['enable', {}],
  ] as const) {
    assert.equal((await postJson(server, `/v3/auth/${path}`, body)).status, 200);
  }
  const [status] = await responseOf(post(session, '/v3/kv/put').end(JSON.stringify({ key: base64('k') })));
  assert.equal(status, 403);
  const entry = JSON.stringify(server.entries.at(-1));
  assert.match(entry, /"alice"/);
  assert.ok(entry.includes(`:${session.socket.localPort}"`), entry);
});

test('HTTP/2 rejects disallowed origins and oversized or malformed requests just like HTTP/1.1', async (t) => {
  const { session } = await scene(t);
  assert.equal(await statusOf(post(session, '/v3/kv/put', { origin: 'https://other.test' }).end('{}')), 403);
  assert.equal(await statusOf(post(session, '/key').end('x'.repeat(3000))), 413);
  assert.equal(await statusOf(post(session, '/key', { 'x-long': 'x'.repeat(20_000) }).end()), 431);
  assert.equal(await statusOf(session.request({ ':path': '/key/a HTTP/1.1' })), 400);
  for (const method of ['delete', 'UNKNOWN']) {
    assert.equal(await statusOf(session.request({ ':method': method, ':path': '/key/a' }).end()), 400, method);
  }
  assert.equal(await statusOf(session.request({ ':path': '/key/\u00fc' })), 400);
  const expecting = post(session, '/v3/kv/range', { expect: '100-continue' });
  await once(expecting, 'continue');
  assert.equal(await statusOf(expecting.end(JSON.stringify({ key: base64('k') }))), 200);
});

test('HTTP/2 requests count against the memory budget until the client resets them or disconnects', async (t) => {
  const { server, session } = await scene(t);
  const watchers = (count: number): Promise<unknown> => until(() => server.member.metrics().watchers === count);
  const [first] = Array.from({ length: 100 }, () => watch(session));
  await watchers(100);
  server.budget.memory.limit = server.budget.memory.used;
  const [status, body] = await responseOf(post(session, '/v3/kv/range').end('{}'));
  assert.equal(status, 503);
  assert.match(body, /heap allows \d+ bytes/);
  assert.equal(await statusOf(session.request({ ':path': '/livez' })), 200);
  server.budget.memory.limit *= 2;
  // Node.js 20's client hangs if a stream is destroyed in the turn in which another one is reset.
  await yieldEventLoop();
  first?.destroy();
  await watchers(99);
  watch(session);
  await watchers(100);
  session.destroy();
  await watchers(0);
  await until(() => server.budget.memory.used === 0);
});

test('a watch whose client stops reading neither blocks other requests nor loses events', async (t) => {
  const { server, session } = await scene(t);
  const stream = watch(session);
  await until(() => server.member.metrics().watchers === 1);
  for (let count = 0; count < 8; count++) await server.member.kv.put('k', Buffer.alloc(200_000));
  assert.equal((await responseOf(session.request({ ':path': '/key/missing' })))[0], 404);
  let events = 0;
  for await (const line of createInterface(stream)) {
    events += JSON.parse(line).result.events?.length ?? 0;
    if (events >= 8) break;
  }
  assert.equal(events, 8);
});

test('new TLS connections negotiate HTTP/1.1 after the member stops serving gRPC', async (t) => {
  const { server, session, dial } = await scene(t);
  const response = responseOf(watch(session));
  await until(() => server.member.metrics().watchers === 1);
  const closed = server.etcd.close(60_000);
  assert.match((await response)[1], /"etcdserver: server stopped".*\n$/);
  await closed;
  const socket = await dial();
  assert.equal(socket.alpnProtocol, 'http/1.1');
  socket.write(
    'POST /etcdserverpb.KV/Range HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/grpc\r\nTE: trailers\r\n\r\n',
  );
  assert.match(await text(socket), /^HTTP\/1\.1 503 .*gRPC requires HTTP\/2/s);
});
