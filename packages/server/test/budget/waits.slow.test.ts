/**
 * Tests that a call stays charged for as long as the member holds it, whatever it waits for and even if its client has
 * left.
 */
import assert from 'node:assert/strict';
import { type ClientHttp2Stream, connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { METHODS_BY_HTTP_PATH, type Method, SERVICES } from '@quorate/proto';
import { quarantined } from '@quorate/replica';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { bytes, call, executorWith, type RunningEtcd, runEtcd, until } from '@quorate/testkit/servers/server';
import { RawConnection } from '@quorate/testkit/servers/sockets';
import { Budget } from '../../src/budget/budget.js';
import { SortMemoryLimiter } from '../../src/etcd/common/sorted-lists.js';
import { HttpReservations } from '../../src/http/reservations.js';
import { HealthChecks } from '../../src/http-api/health.js';
import { PageHandler } from '../../src/ui/http/handler.js';
import { listen } from '../ui/support.js';

const KIB = 1024;
const LONG = Buffer.alloc(100 * KIB, 'k');
const KV = SERVICES['etcdserverpb.KV'];
const { Lock } = SERVICES['v3lockpb.Lock'];
const { Campaign, Observe } = SERVICES['v3electionpb.Election'];

/** Sends a request on a connection of its own, and leaves the response unread. */
function send(t: TestContext, server: RunningEtcd, method: object, request: object, token?: string): ClientHttp2Stream {
  const { path, request: codec } = method as Method<unknown, unknown>;
  const session = connect(`http://${server.address}`).on('error', () => {});
  t.after(() => session.destroy());
  const message = codec.encode(request);
  const framed = Buffer.concat([Buffer.alloc(5), message]);
  framed.writeUInt32BE(message.length, 1);
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...(token && { token }) };
  const stream = session.request(headers).on('error', () => {});
  stream.end(framed);
  return stream;
}

async function post(server: RunningEtcd, path: string, body: string, token = ''): Promise<RawConnection> {
  const connection = await RawConnection.open(server.address);
  const head = `POST ${path} HTTP/1.1\r\nHost: x\r\nAuthorization: ${token}\r\nContent-Length: ${body.length}`;
  connection.write(`${head}\r\n\r\n${body}`);
  return connection;
}

/** Closes a client's connection, and waits until the member has noticed. */
async function leave({ budget }: RunningEtcd, close: () => void): Promise<void> {
  const open = budget.connections.used;
  close();
  await until(() => budget.connections.used < open);
}

/** Runs a member whose reads and writes wait from hold() until go(), as they do without a leader. */
async function withOutage(t: TestContext) {
  let held: (() => void)[] | undefined;
  const pass = (run: () => void): void => void (held?.push(run) ?? run());
  const server = await runEtcd(t, {
    executor: (executor) =>
      executorWith(executor, {
        read: (...given) => pass(() => executor.read(...given)),
        execute: (...given) => pass(() => executor.execute(...given)),
        put: (...given) => pass(() => executor.put(...given)),
        hash: (...given) => pass(() => executor.hash(...given)),
      }),
  });
  const hold = (): readonly unknown[] => (held = []);
  const go = (): void => {
    const waiting = held ?? [];
    held = undefined;
    for (const run of waiting) run();
  };
  return { server, hold, go };
}

/** Gets most methods past the checks of their arguments. Each codec takes the fields that it knows. */
function requestOf({ service, name }: Method<unknown, unknown>): object {
  const text = service === 'etcdserverpb.Auth' ? 'nobody' : bytes('name');
  const isRole = name.startsWith('Role') || name.endsWith('Role');
  return { key: bytes('a'), name: text, leader: { key: bytes('a') }, ...(isRole && { role: text }) };
}

for (const hasUsers of [false, true]) {
  test(`every call counts against the memory budget until its handler finishes (${hasUsers ? 'with' : 'without'} authentication)`, async (t) => {
    const { server, hold, go } = await withOutage(t);
    if (hasUsers) await setUpAuth(server);
    const { memory, connections } = server.budget;
    const open = connections.used;
    const paths = new Map([...METHODS_BY_HTTP_PATH].map(([path, method]) => [method.path, path]));
    const waited = new Set<string>();
    for (const { method } of server.etcd.services) {
      const path = paths.get(method.path);
      for (const isJson of path === undefined ? [false] : [false, true]) {
        const held = hold();
        let isAnswered = false;
        const answered = (): void => void (isAnswered = true);
        const request = requestOf(method);
        const json = Buffer.concat(method.request.toJsonParts(request).map((part) => part.bytes)).toString();
        const socket = isJson ? (await post(server, path ?? '', json)).socket.once('data', answered) : undefined;
        const session = isJson ? undefined : send(t, server, method, request).once('response', answered).session;
        await until(() => isAnswered || held.length > 0 || (method.name === 'Watch' && memory.used > 4 * KIB));
        session?.destroy();
        socket?.resetAndDestroy();
        await until(() => connections.used === open);
        if (held.length > 0) {
          waited.add(method.name);
          assert.ok(memory.used > 0, `${method.name} is not charged`);
        }
        go();
        await until(() => memory.used === 0);
      }
    }
    const expected = ['Put', 'RangeStream', 'LeaseKeepAlive', 'Alarm', 'HashKV', 'Lock', 'Observe', 'Authenticate'];
    assert.deepEqual(
      expected.filter((name) => !waited.has(name) && (!hasUsers || name !== 'LeaseKeepAlive')),
      [],
    );
  });
}

test("a malformed request on a stream ends the handler and releases the stream's memory", async (t) => {
  const server = await runEtcd(t);
  for (const [path, method] of METHODS_BY_HTTP_PATH) {
    if (method.kind === 'unary') continue;
    const connection = await post(server, path, '[');
    await connection.until(/^HTTP\/1\.1 400 /);
    connection.socket.destroy();
    const stream = send(t, server, { ...method, request: { encode: () => Buffer.from([0xff]) } }, {});
    assert.equal(await new Promise((resolve) => stream.once('response', (head) => resolve(head['grpc-status']))), '13');
    await until(() => server.budget.memory.used === 0);
  }
});

for (const [method, request, kibibytes] of [
  [Lock, { name: LONG }, 1600],
  [Campaign, { name: bytes('a'), value: LONG }, 400],
  [Observe, { name: LONG }, 500],
] as const) {
  test(`a blocked ${method.name} call counts against the memory budget until it ends`, async (t) => {
    const server = await runEtcd(t);
    const { memory } = server.budget;
    await call(server, Lock, { name: request.name });
    const stream = send(t, server, method, request);
    await until(() => server.member.metrics().watchers === 1);
    assert.ok(memory.used > kibibytes * KIB, `${memory.used} bytes`);
    stream.session?.destroy();
    await until(() => memory.used === 0);
  });
}

test('the server evicts no more lock waiters than necessary to admit a new request', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 1024 * KIB } });
  const tokens = await setUpAuth(server);
  const { memory } = server.budget;
  const name = Buffer.from('shared'.padEnd(6.5 * KIB, 'k'));
  await call(server, Lock, { name }, { token: tokens.root });
  for (let count = 1; count <= 8; count += 1) {
    send(t, server, Lock, { name }, tokens.root);
    await until(() => server.member.metrics().watchers === count);
  }
  // This request is too large for the room that small callers get without an eviction.
  memory.limit = memory.used + 400 * KIB;
  await call(server, Lock, { name: bytes('shared'.padEnd(32 * KIB, 'w')) }, { token: tokens.writer });
  assert.equal(memory.evictions, 2);
});

test('a queued range read still counts against the memory budget after its client disconnects', async (t) => {
  const server = await runEtcd(t);
  const { memory } = server.budget;
  const held: (() => void)[] = [];
  t.mock.method(
    SortMemoryLimiter.prototype,
    'whenCapacity',
    function (this: SortMemoryLimiter, ...[, , then]: Parameters<SortMemoryLimiter['whenCapacity']>) {
      return held.push(() => then(this.reserve(0))) > 0;
    },
  );
  const stream = send(t, server, KV.Range, { key: LONG, rangeEnd: bytes('z') });
  const json = await post(server, '/v3/kv/range', JSON.stringify({ key: LONG.toString('base64'), range_end: 'eg==' }));
  await until(() => held.length === 2);
  await leave(server, () => stream.session?.destroy());
  await leave(server, () => json.socket.resetAndDestroy());
  assert.ok(memory.used > 200 * KIB, `${memory.used} bytes`);
  for (const begin of held) begin();
  await until(() => memory.used === 0);
});

test('a large election value reaches every observer even when memory for responses is limited', async (t) => {
  const server = await runEtcd(t, { budget: { unreadBytesMax: 100 * KIB } });
  const { unread } = server.budget;
  t.mock.method(unread, 'dropStalled', () => {});
  const streams = Array.from({ length: 8 }, () => send(t, server, Observe, { name: bytes('a') }));
  await until(() => server.member.metrics().watchers === 8);
  await call(server, Campaign, { name: bytes('a'), value: Buffer.alloc(400 * KIB) });
  assert.ok(unread.used > 0 && unread.used < 900 * KIB, `${unread.used} bytes`);
  let received = 0;
  for (const stream of streams) stream.on('data', (chunk: Buffer) => (received += chunk.length));
  await until(() => received > 8 * 400 * KIB);
});

/** Runs a member at which the user `reader` has no room for responses until free(). */
async function withoutRoom(t: TestContext) {
  let refusal: typeof quarantined | undefined;
  const server = await runEtcd(t, {
    budget: { unreadBytesMax: 100 * KIB },
    executor: (executor) =>
      executorWith(executor, {
        read: (consistency, done) => (refusal ? done(refusal) : executor.read(consistency, done)),
      }),
  });
  const tokens = await setUpAuth(server);
  const { unread } = server.budget;
  await call(server, KV.Put, { key: bytes('shared'), value: LONG }, { token: tokens.root });
  const backlog = { nextResponseKind: () => 'any' as const, drop: () => {} };
  unread.set('user reader', backlog, 1024 * KIB);
  const waits = t.mock.method(unread, 'wait');
  return {
    server,
    tokens,
    get: (path: string) => fetch(`http://${server.address}${path}`, { headers: { authorization: tokens.reader } }),
    waiting: (count: number) => until(() => waits.mock.callCount() >= count),
    free: () => unread.set('user reader', backlog, 0),
    quarantine: () => void (refusal = quarantined),
  };
}

test("a /key read is denied if the user's permission is revoked while the read is waiting for memory", async (t) => {
  const { server, tokens, get, waiting, free } = await withoutRoom(t);
  const response = get('/key/shared');
  await waiting(1);
  await call(server, SERVICES['etcdserverpb.Auth'].UserDelete, { name: 'reader' }, { token: tokens.root });
  free();
  assert.equal((await response).status, 403);
  const lines = server.entries.filter((entry) => entry.call === 'GET /key').map(({ user, outcome }) => [user, outcome]);
  assert.deepEqual(lines, [['reader', 'HTTP 403']]);
});

test('reads waiting for memory are rejected if the member is quarantined in the meantime', async (t) => {
  const { server, tokens, get, waiting, free, quarantine } = await withoutRoom(t);
  const response = get('/key/shared');
  const range = assert.rejects(call(server, KV.Range, { key: bytes('shared') }, { token: tokens.reader }), {
    code: 14,
  });
  await waiting(2);
  quarantine();
  free();
  assert.equal((await response).status, 503);
  await range;
});

test('only large /cluster responses have to wait for memory to become available', async (t) => {
  const { server, get, waiting, free } = await withoutRoom(t);
  assert.equal((await get('/cluster/status')).status, 200);
  const status = { ...server.member.cluster.status(), name: LONG.toString() };
  t.mock.method(server.member.cluster, 'status', () => status);
  const response = get('/cluster/status');
  await waiting(1);
  free();
  assert.equal(((await (await response).json()) as typeof status).name, status.name);
});

test('the oldest readiness probe fails when too many probes are waiting for the leader', async (t) => {
  const { member } = await runEtcd(t);
  let answer: ((value: undefined) => void) | undefined;
  const read = new Promise<undefined>((resolve) => (answer = resolve));
  const stalled = { ...member, kv: { get: () => read } as unknown as typeof member.kv };
  const health = new HealthChecks();
  const life = { member: stalled, stopping: false };
  const probes = Array.from({ length: 513 }, () => health.readyz(life, 'linearizable_read', ''));
  assert.match((await probes[0])?.body ?? '', /too many probes/);
  answer?.(undefined);
  assert.equal((await probes[1])?.status, 200);
});

test('a web UI request counts against the memory budget until it finishes, even if the client disconnects', async (t) => {
  const budget = new Budget({ requestsMax: 10, connectionsMax: 10, receiveTimeoutMs: 10_000 });
  const claims = new HttpReservations(budget);
  let settle: (() => void) | undefined;
  const handler = new PageHandler({
    responder: async (_name, exchange) => {
      await exchange.body(LONG.length);
      exchange.incoming.socket.destroy();
      await exchange.closed;
      await new Promise<void>((resolve) => (settle = resolve));
    },
    onFault: assert.ifError,
  });
  const address = await listen(t, (incoming, outgoing) => {
    claims.admit(incoming, outgoing);
    handler.handle(incoming, outgoing, '/ui');
  });
  const headers = { 'content-type': 'application/json', 'quorate-ui': '1' };
  await assert.rejects(fetch(`http://${address}/ui/api/1/any`, { method: 'POST', headers, body: LONG }));
  await until(() => settle !== undefined);
  assert.ok(budget.memory.used > LONG.length, `${budget.memory.used} bytes`);
  settle?.();
  await until(() => budget.memory.used === 0);
});

test('JSON-escaping a large /key value in chunks gives the same result as escaping it all at once', async (t) => {
  const server = await runEtcd(t);
  const value = `€${'\u0001'.repeat(32 * KIB - 2)}😀${'"'.repeat(70 * KIB)}`;
  const expected = `{ "long" : ${JSON.stringify(value)} }`;
  await server.member.kv.put('long', value);
  const { mock } = t.mock.method(JSON, 'stringify');
  assert.equal(await (await fetch(`http://${server.address}/key/long`)).text(), expected);
  assert.ok(mock.calls.every(({ result = '' }) => result.length < expected.length - 100 * KIB));
});
