/**
 * Tests that the charge of a connection or stream covers the heap that it keeps. The clients are bare sockets, which
 * keep little.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect as connectSecurely } from 'node:tls';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Client } from '@quorate/client';
import { TlsAcceptor, TlsCredentials } from '@quorate/io/tls';
import { SERVICES } from '@quorate/proto';
import { TestCa } from '@quorate/testkit';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import {
  executorWith,
  type RunningEtcd,
  runEtcd,
  type TestEtcdOptions,
  until,
  WatchCall,
} from '@quorate/testkit/servers/server';
import { COSTS } from '../../src/budget/budget.js';
import { LoggedRenewals } from '../../src/etcd/common/logged-renewals.js';
import { AuthorizedStream } from '../../src/etcd/guards/authorized-stream.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const KIB = 1024;
const CLIENTS = 40;
const RANGE = '/etcdserverpb.KV/Range';
const WATCH = '/etcdserverpb.Watch/Watch';
const KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive';
const [DATA, HEADERS, SETTINGS, PING, CONTINUATION] = [0, 1, 4, 6, 9];
const [END_STREAM, END_HEADERS] = [1, 4];
const MARK = Buffer.from('the end!');

const join = (...parts: readonly Uint8Array[]): Buffer => Buffer.concat(parts);
const times = (count: number, make: (at: number) => Uint8Array): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, at) => make(at)));
const message = (...bytes: number[]): Buffer => Buffer.of(0, 0, 0, 0, bytes.length, ...bytes);

function frame(type: number, flags: number, id: number, payload: Uint8Array): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt32BE(id, 5);
  return join(head, payload);
}

function hpackString(text: string): Buffer {
  const length = [Math.min(text.length, 127)];
  for (let rest = text.length - 127; rest >= 0; rest = rest < 128 ? -1 : rest >> 7) {
    length.push(rest < 128 ? rest : 128 | (rest & 127));
  }
  return join(Buffer.from(length), Buffer.from(text));
}

const field = (name: string, value: string, isIndexed = false): Buffer =>
  join(Buffer.of(isIndexed ? 0x40 : 0), hpackString(name), hpackString(value));

/** Begins the call with the given number. */
function head(number: number, path: string, more: Uint8Array = Buffer.of()): Buffer {
  const type = join(Buffer.of(15, 16), hpackString('application/grpc'));
  const block = join(Buffer.of(0x83, 0x86, 4), hpackString(path), type, more);
  const count = Math.ceil(block.length / (16 * KIB));
  return times(count, (at) => {
    const piece = block.subarray(at * 16 * KIB, (at + 1) * 16 * KIB);
    return frame(at === 0 ? HEADERS : CONTINUATION, at === count - 1 ? END_HEADERS : 0, 2 * number + 1, piece);
  });
}

const range = (number: number, more?: Uint8Array): Buffer =>
  join(head(number, RANGE, more), frame(DATA, END_STREAM, 2 * number + 1, message(0x0a, 1, 0x78)));

/**
 * Wraps frames in a connection whose streams may send no response data if `isDeaf`. The answer to the ping shows that
 * all were read.
 */
function http2(frames: Uint8Array, isDeaf = false): Buffer {
  const settings = frame(SETTINGS, 0, 0, isDeaf ? Buffer.of(0, 4, 0, 0, 0, 0) : Buffer.of());
  return join(Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), settings, frames, frame(PING, 0, 0, MARK));
}

/** Leaves out compiled code, which grows at times of its own. */
function heapBytes(): number {
  collect();
  collect();
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('code'));
  return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
}

interface Scene {
  readonly server: RunningEtcd;
  /** Opens a connection, sends the bytes, and waits for `mark` in the response. */
  readonly send: (bytes: Uint8Array, mark?: Buffer | string) => Promise<Socket>;
}

async function scene(t: TestContext, options: TestEtcdOptions = {}, isSecure = false): Promise<Scene> {
  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
  });
  const ca = isSecure ? new TestCa(t) : undefined;
  const credentials = ca && (await TlsCredentials.load(ca.issue('n1', 'server')));
  t.after(() => credentials?.close());
  const server = await runEtcd(t, {
    ...options,
    budget: { connectionsMax: 1000, ...options.budget },
    tls: credentials && {
      namesUsers: false,
      accept: (given) => new TlsAcceptor({ credentials, handshakesMax: 32, onRefused: () => {}, ...given }),
    },
  });
  const target = { host: 'localhost', port: Number(server.address.split(':').at(-1)) };
  const send: Scene['send'] = async (bytes, mark = MARK) => {
    const socket = ca ? connectSecurely({ ...target, ca: ca.pair.cert }) : connect(target);
    sockets.push(socket.on('error', () => {}));
    socket.write(bytes);
    for (let seen = join(); !seen.includes(mark); ) seen = join(seen, ...((await once(socket, 'data')) as Buffer[]));
    return socket;
  };
  return { server, send };
}

/**
 * Asserts that the heap grows by no more than the charges. The first clients are not measured, because they cause code
 * to be compiled.
 */
async function assertCovered({ budget }: RunningEtcd, client: (at: number) => Promise<unknown>): Promise<void> {
  const charged = (): number => budget.connections.used * COSTS.connection + budget.memory.used + budget.unread.used;
  for (let at = 0; at < CLIENTS / 2; at += 1) await client(CLIENTS + at);
  const [heapBefore, chargedBefore] = [heapBytes(), charged()];
  for (let at = 0; at < CLIENTS; at += 1) await client(at);
  const [kept, charge] = [(heapBytes() - heapBefore) / CLIENTS, (charged() - chargedBefore) / CLIENTS];
  assert.ok(kept <= charge, `each client keeps ${kept} bytes, and is charged ${charge}`);
}

const short = (at: number): string => (36 + at).toString(36);
const fullTable = times(113, (at) => field(short(at), short(at), true));
const LONG = 'a'.repeat(100 * KIB);

const HTTP2_CASES: Readonly<Record<string, (at: number, token: string) => Buffer>> = {
  'long valid and invalid tokens and a long header': (at, token) =>
    join(
      range(0, field('token', token + '!'.repeat(100 * KIB + at))),
      range(1, field('token', LONG)),
      range(2, field('x', LONG)),
    ),
  'many watches': (_, token) =>
    join(
      head(0, WATCH, field('token', token)),
      frame(
        DATA,
        0,
        1,
        times(100, () => message(0x0a, 3, 0x0a, 1, 0x78)),
      ),
    ),
  'streams of one watch each': (_, token) =>
    times(50, (at) =>
      join(head(at, WATCH, field('token', token)), frame(DATA, 0, 2 * at + 1, message(0x0a, 3, 0x0a, 1, at))),
    ),
  'short header blocks with many fields': () => times(8, (at) => range(at, Buffer.alloc(450 + at, 0x90))),
  'a full HPACK table, a full cache and two tokens': () =>
    join(
      range(0, fullTable),
      times(8, (at) =>
        range(
          1 + at,
          times(10 + at, (one) => field(short(one), 'value')),
        ),
      ),
      range(9, field('token', 'a'.repeat(KIB))),
      range(10, field('token', 'b'.repeat(KIB))),
    ),
  'watch streams with many short headers': (_, token) =>
    times(4, (at) =>
      head(
        at,
        WATCH,
        join(
          field('token', token),
          times(1000, (one) => field(short(one), short(one))),
        ),
      ),
    ),
  'many streams': (_, token) => times(50, (at) => head(at, at % 2 === 0 ? WATCH : KEEP_ALIVE, field('token', token))),
};

for (const [name, make] of Object.entries(HTTP2_CASES)) {
  for (const isSecure of name.startsWith('a full') ? [false, true] : [false]) {
    test(`an idle HTTP/2 connection counts fully against the memory budget (${name}${isSecure ? ', over TLS' : ''})`, async (t) => {
      const { server, send } = await scene(t, {}, isSecure);
      const { root } = await setUpAuth(server);
      await assertCovered(server, (at) => send(http2(make(at, root))));
    });
  }
}

/** Newer releases of Node.js refuse a request with more than 1,000 headers. */
const MANY_HEADERS = Array.from({ length: 990 }, (_, at) => `${short(at).toUpperCase()}: ab\r\n`).join('');

for (const [name, request] of Object.entries({
  'a long plain request': `GET /key/${'k'.repeat(50)} HTTP/1.1\r\nHost: localhost\r\nReferer: ${'r'.repeat(3900)}\r\n\r\n`,
  'a body that never comes': `GET /version HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n${MANY_HEADERS}\r\n`,
  'a gateway call whose body never ends': `POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n${MANY_HEADERS}\r\n[`,
  'a watch': `POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\n${MANY_HEADERS}\r\n{"create_request":{}}`,
})) {
  test(`an idle HTTP/1.1 connection counts fully against the memory budget (${name})`, async (t) => {
    const { server, send } = await scene(t);
    await assertCovered(server, () => send(Buffer.from(request), 'HTTP/1.1 '));
  });
}

test('memory usage stays close to the limit when many small responses are left unread', async (t) => {
  const { server, send } = await scene(t, { budget: { unreadBytesMax: 4096 * KIB } });
  const { unread } = server.budget;
  t.mock.method(unread, 'dropStalled', () => {});
  const requests = times(1000, () => message(0x08, 7));
  await assertCovered(server, () => send(http2(join(head(0, KEEP_ALIVE), frame(DATA, 0, 1, requests)), true)));
  assert.ok(unread.used < 1.25 * unread.limit, `${unread.used} bytes`);
});

/** Runs a member whose writes wait in `held`. */
async function withHeldWrites(t: TestContext, bytesMax: number) {
  const held: Parameters<RunningEtcd['member']['executor']['execute']>[1][] = [];
  const executor: TestEtcdOptions['executor'] = (real) =>
    executorWith(real, { execute: (_, done) => void held.push(done) });
  return { ...(await scene(t, { executor, budget: { bytesMax } })), held };
}

test('in-flight lease renewals count against the memory budget even after their stream fails', async (t) => {
  const { server, send, held } = await withHeldWrites(t, 1024 * KIB);
  const { memory } = server.budget;
  const requests = times(1100, () => message(0x08, 7));
  await send(http2(times(4, (at) => join(head(at, KEEP_ALIVE), frame(DATA, 0, 2 * at + 1, requests)))));
  assert.ok(held.length > 100 && held.length * COSTS.renewal <= memory.used, `${held.length} for ${memory.used} bytes`);
  assert.deepEqual([memory.refusals, memory.evictions], [0, 0]);
  const failure = { ok: true, value: { kind: 'error', code: 'permission-denied' } } as never;
  held.shift()?.(failure);
  await until(() => server.etcd.counts.all().some((count) => count.name === 'LeaseKeepAlive' && count.open === 3));
  await send(http2(join()));
  assert.ok(held.length * COSTS.renewal <= memory.used, `${held.length} for ${memory.used} bytes`);
  for (const done of held.splice(0)) done(failure);
  await until(() => memory.used === 0);
});

test("another caller's high memory usage does not slow a lease renewal stream", async (t) => {
  const { server, send, held } = await withHeldWrites(t, 16 * 1024 * KIB);
  const { memory } = server.budget;
  const who = { name: 'other', isUnauthenticated: false };
  const hold = memory.open(who, { isShared: false, identify: () => who, evict: () => assert.fail() });
  assert.equal(memory.resize(hold, 0.8 * memory.limit), undefined);
  await send(
    http2(
      join(
        head(0, KEEP_ALIVE),
        frame(
          DATA,
          0,
          1,
          times(500, () => message(0x08, 7)),
        ),
      ),
    ),
  );
  assert.equal(held.length, 500);
  memory.release(hold);
  for (const done of held) done({ ok: true, value: { kind: 'error', code: 'permission-denied' } });
});

test('[G4] a rejected stream counts against the memory budget until its handler finishes', () => {
  let pins = 0;
  const pin = (): (() => void) => {
    pins += 1;
    return () => void (pins -= 1);
  };
  const duplex = { onMessage: () => {}, onHalfClose: () => {}, end: () => {} };
  const stream = new AuthorizedStream(duplex as never, { reservation: { pin } } as never, undefined as never);
  stream.begin(() => {}, undefined);
  stream.refuse({ code: 7, refusal: 'PermissionDenied', message: 'denied' });
  assert.equal(pins, 1);
  stream.end();
  assert.equal(pins, 0);
});

test('a JSON gateway stream stops reading requests while the client is not reading the responses', async (t) => {
  const { server, send } = await scene(t);
  const request = '{"create_request":{"start_revision":-1}}';
  const count = 100_000;
  const start = `POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${request.length * count + 1}\r\n\r\n`;
  const socket = await send(Buffer.from(start + request), 'HTTP/1.1 200');
  const calls = server.etcd.counts.all().find(({ name }) => name === 'Watch');
  socket.pause().write(request.repeat(count - 1));
  await until(() => server.budget.unread.used > 0);
  assert.ok(server.budget.unread.used < 100 * KIB, `${server.budget.unread.used} bytes`);
  const stoppedAt = calls?.streamedIn ?? 0;
  socket.resume();
  await until(() => (calls?.streamedIn ?? 0) > stoppedAt + 2000);
});

test('a pipelined request body sent in one-byte chunks counts fully against the memory budget', async (t) => {
  const { server, send } = await scene(t);
  const watch = 'POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 21\r\n\r\n{"create_request":{}}';
  const put = `PUT /key/x HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(2000)}`;
  await assertCovered(server, () => send(Buffer.from(watch + put), 'HTTP/1.1 '));
});

test('an unread HTTP/2 request body sent in one-byte frames counts fully against the memory budget', async (t) => {
  const { server, send } = await scene(t, { executor: (real) => executorWith(real, { read: () => {} }) }, true);
  const get = join(Buffer.of(0x82, 0x87), field(':path', '/key/x'), field(':authority', 'localhost'));
  const body = times(2000, () => frame(DATA, 0, 1, Buffer.of(32)));
  await assertCovered(server, async () => {
    const socket = await send(http2(frame(HEADERS, END_HEADERS, 1, get)));
    socket.write(join(body, frame(PING, 0, 0, MARK)));
    for (let seen = join(); !seen.includes(MARK); ) seen = join(seen, ...((await once(socket, 'data')) as Buffer[]));
  });
});

test('an idle watch does not retain an outdated copy of the users and roles', async (t) => {
  const server = await runEtcd(t);
  const { executor } = server.member;
  const watching = new WatchCall(server, { token: (await setUpAuth(server)).reader });
  watching.create({ key: Buffer.from('shared') });
  assert.equal((await watching.next()).canceled, false);
  const old = new WeakRef(executor.rights().auth);
  const client = new Client({ endpoints: [server.address], auth: { user: 'root', password: PASSWORD } });
  t.after(() => client.close());
  await client.auth.addRole('another');
  await until(() => {
    collect();
    return old.deref() === undefined;
  });
  watching.stream.cancel();
});

test('all lease keep-alive streams share one cache of recent renewals', async (t) => {
  const server = await runEtcd(t);
  const tokens = await setUpAuth(server);
  const { mock } = t.mock.method(LoggedRenewals.prototype, 'ttlWithinSlack');
  const { LeaseKeepAlive } = SERVICES['etcdserverpb.Lease'];
  const client = new Client({ endpoints: [server.address] });
  t.after(() => client.close());
  for (const token of [tokens.reader, tokens.writer]) {
    const stream = await client.stream(LeaseKeepAlive, { metadata: { token } });
    await stream.send({ ID: 1n });
    await stream.next();
  }
  assert.deepEqual([mock.callCount(), new Set(mock.calls.map((call) => call.this)).size], [2, 1]);
  assert.ok(server.budget.memory.used >= 2 * (COSTS.grpcStream + COSTS.caller));
});
