/** Tests the client's HTTP/2, frame by frame and against the strict server of node:http2. */
import assert from 'node:assert/strict';
import type { IncomingHttpHeaders } from 'node:http2';
import { describe, test } from 'node:test';
import { ErrorCode, Flag, FrameType, Setting, settingsPayload } from '@quorate/grpc/wire';
import { METHODS_BY_PATH, type Method, SERVICES } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { configOf } from '../src/arguments/client-options.js';
import { PendingCall } from '../src/calls/pending.js';
import { sendUnary } from '../src/calls/unary.js';
import { Client } from '../src/index.js';
import { Endpoints } from '../src/transport/endpoints.js';
import { frameOf, MessageReader } from '../src/transport/framing.js';
import { STREAM_WINDOW_BYTES } from '../src/transport/grpc-call.js';
import { failure } from './failure.js';
import { answeringServer, fakeServer, succeed } from './fake-server.js';
import {
  block,
  data,
  EMPTY_MESSAGE,
  frame,
  GRPC_HEAD,
  head,
  lastHeaders,
  scene,
  success,
  u32,
} from './frame-server.js';

const { Put, Range } = SERVICES['etcdserverpb.KV'];
const { Snapshot } = SERVICES['etcdserverpb.Maintenance'];
const { Watch } = SERVICES['etcdserverpb.Watch'];
const KEY = Buffer.from('a');

const windowUpdate = (id: number, bytes: number): Buffer => frame(FrameType.windowUpdate, 0, id, u32(bytes));
const reset = (id: number, code: number): Buffer => frame(FrameType.resetStream, 0, id, u32(code));
const goAway = (lastId: number, code = 0, text = ''): Buffer =>
  frame(FrameType.goAway, 0, 0, u32(lastId), u32(code), Buffer.from(text));

/** A message that fills a DATA frame. */
const piece = (fill: number): Uint8Array => frameOf(Snapshot.response, { blob: Buffer.alloc(16_376, fill) });
const PIECES = STREAM_WINDOW_BYTES / piece(0).length;
const pieces = (count: number): Buffer[] => Array.from({ length: count }, (_, index) => data(1, piece(index)));

const html = (status: number): Buffer =>
  frame(FrameType.headers, Flag.endHeaders, 1, block({ ':status': String(status), 'content-type': 'text/html' }));

const openBlock = frame(FrameType.headers, Flag.none, 1);
const continued = (count: number, bytes: number): Buffer[] =>
  Array.from({ length: count }, () => frame(FrameType.continuation, Flag.none, 1, Buffer.alloc(bytes)));

describe('requests', () => {
  test('a request respects the flow-control windows, even when a SETTINGS frame shrinks them', async (t) => {
    const { client, opened } = await scene(t, {
      settings: [[Setting.initialWindowSize, 1000]],
      onRequest: (peer, id) => peer.write(success(id)),
    });
    const request = { key: KEY, value: Buffer.alloc(100_000, 7) };
    const put = client.call(Put, request);
    const peer = await opened(1);
    const sentAfter = async (...frames: Buffer[]): Promise<number> => {
      peer.write(...frames);
      await peer.settle();
      return peer.dataBytes;
    };
    assert.equal(await sentAfter(), 1000);
    const smaller = frame(FrameType.settings, 0, 0, settingsPayload([[Setting.initialWindowSize, 400]]));
    assert.equal(await sentAfter(smaller, windowUpdate(1, 700)), 1100);
    assert.equal(await sentAfter(windowUpdate(1, 1_000_000)), 65_535);
    peer.write(windowUpdate(0, 1_000_000));
    await put;
    const sent = Buffer.concat(peer.received(FrameType.data).map(({ payload }) => payload));
    assert.deepEqual(sent, Buffer.from(frameOf(Put.request, request)));
  });

  test('calls that exceed MAX_CONCURRENT_STREAMS are queued and can be canceled before they are sent', async (t) => {
    const { client, opened } = await scene(t, { settings: [[Setting.maxConcurrentStreams, 2]] });
    const stop = new AbortController();
    const first = [client.call(Put, { key: KEY }), client.call(Put, { key: KEY })];
    const canceled = failure(client.call(Put, { key: KEY }, { signal: stop.signal }));
    const late = failure(client.call(Put, { key: KEY }, { deadlineMs: 300 }));
    const last = client.call(Put, { key: KEY });
    const peer = await opened(2);
    stop.abort();
    assert.deepEqual([(await canceled).outcome, (await late).outcome], ['rejected', 'rejected']);
    assert.equal(peer.received(FrameType.headers).length, 2);
    peer.write(success(3), success(1));
    await opened(3);
    peer.write(success(5));
    await Promise.all([...first, last]);
    await peer.settle();
    assert.equal(peer.received(FrameType.headers).length, 3);
  });

  test('send() waits while the flow-control window is exhausted', async (t) => {
    const { client, opened } = await scene(t);
    const stream = await client.stream(Watch);
    let isSent = false;
    const sent = stream.send({ createRequest: { key: Buffer.alloc(100_000) } }).then(() => (isSent = true));
    const peer = await opened(1);
    await peer.settle();
    assert.equal(isSent, false);
    peer.write(windowUpdate(0, 50_000), windowUpdate(1, 50_000));
    await sent;
  });

  test("a request is never sent if it times out while the socket's send buffer is full", async (t) => {
    const { client, opened } = await scene(t, {
      settings: [[Setting.initialWindowSize, 2 ** 30]],
      onRequest: (peer, id) => peer.write(windowUpdate(0, 2 ** 28), success(id)),
    });
    await client.call(Put, { key: KEY });
    const peer = await opened(1);
    peer.socket.pause();
    const large = client.call(Put, { key: KEY, value: Buffer.alloc(32 * 2 ** 20) });
    assert.equal((await failure(client.call(Put, { key: KEY }, { deadlineMs: 200 }))).outcome, 'rejected');
    peer.socket.resume();
    await large;
    assert.equal(peer.received(FrameType.headers).length, 2);
  });

  test('the client stops sending a request when the server responds early with an error', async (t) => {
    const { client, opened } = await scene(t);
    const put = failure(client.call(Put, { key: KEY, value: Buffer.alloc(100_000) }));
    const peer = await opened(1);
    peer.write(lastHeaders(1, { ':status': '200', 'grpc-status': '3', 'grpc-message': 'too%20large' }));
    assert.deepEqual([(await put).message, (await put).outcome], ['too large', 'invalid']);
    await peer.settle();
    assert.equal(peer.received(FrameType.resetStream)[0]?.id, 1);
  });

  for (const headerTableSize of [0, 100, 4096]) {
    test(`headers arrive intact at a server whose header table has ${headerTableSize} bytes`, async (t) => {
      const seen: IncomingHttpHeaders[] = [];
      const server = await fakeServer(
        (stream, _, headers) => {
          seen.push(headers);
          succeed(stream);
        },
        { settings: { headerTableSize } },
      );
      const client = new Client({ endpoints: [server.endpoint] });
      t.after(() => Promise.all([client.close(), server.stop()]));
      const unary = [...METHODS_BY_PATH.values()].filter(({ kind }) => kind === 'unary');
      const methods = [...unary, ...unary, ...unary] as Method<object, unknown, 'unary'>[];
      for (const method of methods) await client.call(method, {});
      assert.deepEqual(
        seen.map((headers) => [headers[':path'], headers[':authority'], headers['content-type']]),
        methods.map(({ path }) => [path, server.endpoint, 'application/grpc']),
      );
      const long = 'x'.repeat(40_000);
      await client.call(Range, {}, { metadata: { Long: long, upgrade: 'no' }, deadlineMs: Infinity });
      const { long: arrived, upgrade, 'grpc-timeout': timeout } = seen.at(-1) ?? {};
      assert.deepEqual([arrived, upgrade, timeout], [long, undefined, undefined]);
      assert.match(String(seen.at(-2)?.['grpc-timeout']), /^(10000|\d{4})m$/);
      const refused = await failure(client.call(Range, {}, { metadata: { a: long, b: long } }));
      assert.deepEqual(
        [refused.outcome, refused.message],
        ['invalid', 'metadata has 80066 bytes, which exceeds the limit of 65536'],
      );
    });
  }

  test('large messages arrive intact when the server pads its frames and limits concurrent streams', async (t) => {
    const server = await answeringServer((_, request) => ({ prevKv: request }), {
      paddingStrategy: 1,
      settings: { maxConcurrentStreams: 3 },
    });
    const client = new Client({ endpoints: [server.endpoint], callTimeoutMs: 60_000 });
    t.after(() => Promise.all([client.close(), server.stop()]));
    // Together, the responses exceed the connection's window.
    const values = Array.from({ length: 12 }, (_, index) => Buffer.alloc(index * 300_007, index));
    const responses = await Promise.all(values.map((value) => client.call(Put, { key: KEY, value })));
    assert.ok(responses.every(({ prevKv }, index) => values[index]?.equals(prevKv?.value ?? KEY)));
  });

  test('the client opens a new HTTP/2 session when it runs out of stream IDs', async (t) => {
    const { endpoint, peers } = await scene(t, { onRequest: (peer, id) => peer.write(success(id)) });
    const { origins, security, settings } = configOf({ endpoints: [endpoint] });
    const endpoints = new Endpoints(origins, {
      settings,
      security,
      leaseClock: { endExpired() {} },
      probe: () => Promise.resolve(true),
      connectionCallsMax: 2,
    });
    t.after(() => endpoints.close());
    for (let call = 0; call < 5; call += 1) {
      const request = {
        path: Put.path,
        metadata: undefined,
        token: undefined,
        limits: new PendingCall(1e4, undefined),
      };
      await sendUnary(await endpoints.any(), request, EMPTY_MESSAGE, Put.response);
    }
    assert.deepEqual(
      peers.map((peer) => peer.received(FrameType.headers).map(({ id }) => id)),
      [[1, 3], [1, 3], [1]],
    );
    await waitUntil(() => peers.filter(({ socket }) => socket.closed).length === 2, 'the old sessions are closed');
  });
});

describe('responses', () => {
  test('padding, priorities, CONTINUATION, informational headers and unknown frames are tolerated', async (t) => {
    const { client, opened } = await scene(t);
    const read = client.call(Range, { key: KEY });
    const message = frameOf(Range.response, { count: 7 });
    (await opened(1)).write(
      frame(0x42, 0xff, 1, Buffer.alloc(3)),
      frame(FrameType.headers, Flag.endHeaders, 1, block({ ':status': '100' })),
      frame(FrameType.headers, Flag.padded | Flag.priority, 1, Buffer.of(2, 0, 0, 0, 0, 9, 0), Buffer.alloc(2)),
      frame(FrameType.continuation, Flag.none, 1, GRPC_HEAD.subarray(1, 9)),
      frame(FrameType.continuation, Flag.endHeaders, 1, GRPC_HEAD.subarray(9)),
      ...Array.from(message, (byte) => frame(FrameType.data, Flag.padded, 1, Buffer.of(1, byte, 0))),
      lastHeaders(1),
      reset(1, ErrorCode.noError),
    );
    assert.equal((await read).count, 7);
  });

  test('messages are reassembled regardless of where the data is split', () => {
    const messages = [0, 1, 0, 0, 300, 70_000, 300_000, 0].map((length) => Buffer.alloc(length, length));
    const bytes = Buffer.concat(messages.flatMap((one) => [Buffer.of(0), u32(one.length), one]));
    for (const step of [1, 2, 5, 7, 16_384, bytes.length]) {
      const found: Uint8Array[] = [];
      const reader = new MessageReader(300_000, { message: (one) => found.push(one) });
      for (let at = 0; at < bytes.length; at += step) reader.push(bytes, at, Math.min(at + step, bytes.length));
      assert.deepEqual([found.map((one) => Buffer.from(one)), reader.isEmpty], [messages, true]);
      assert.ok(found.every((one) => one.buffer.byteLength <= Math.max(8192, 2 * one.length)));
    }
  });

  test('an unread stream applies backpressure without stalling other calls or losing data', async (t) => {
    const { client, opened } = await scene(t, { onRequest: (peer, id) => peer.write(success(id)) });
    const stream = await client.stream(Snapshot);
    const peer = await opened(1);
    const granted = (): number =>
      peer
        .received(FrameType.windowUpdate)
        .reduce((sum, { id, payload }) => sum + (id === 1 ? payload.readUInt32BE() : 0), STREAM_WINDOW_BYTES);
    peer.write(head(1));
    let sent = 0;
    while (sent < granted() / piece(0).length) {
      while (sent < granted() / piece(0).length) peer.write(data(1, piece(sent++)));
      await peer.settle();
      assert.ok(sent <= 2 * PIECES);
    }
    await client.call(Put, { key: KEY });
    for (let index = 0; index < sent; index += 1) assert.equal((await stream.next()).value?.blob[0], index);
    await waitUntil(() => granted() > sent * piece(0).length, 'the client grants window again');
  });

  test('a paused stream delivers all of its messages before its final status', async (t) => {
    const { client, opened } = await scene(t);
    const stream = await client.stream(Snapshot);
    const peer = await opened(1);
    peer.write(head(1), ...pieces(PIECES + 10), lastHeaders(1, { 'grpc-status': '15' }));
    await peer.settle();
    for (let index = 0; index < PIECES + 10; index += 1) assert.equal((await stream.next()).value?.blob[0], index);
    assert.equal((await failure(stream.next())).grpcName, 'DATA_LOSS');
    assert.equal((await stream.next()).done, true);
  });

  test('a stream is canceled if the server exceeds its flow-control window', async (t) => {
    const { client, opened } = await scene(t);
    const stream = await client.stream(Snapshot);
    const peer = await opened(1);
    peer.write(head(1), ...pieces(3 * PIECES));
    await peer.settle();
    for (let index = 0; index < PIECES; index += 1) await stream.next();
    assert.equal(
      (await failure(stream.next())).message,
      'the server sent more data than the flow-control window allows',
    );
  });

  test('response headers for a canceled call still update the HPACK table', async (t) => {
    const { client, opened } = await scene(t);
    const stop = new AbortController();
    const canceled = failure(client.call(Put, { key: KEY }, { signal: stop.signal }));
    const other = failure(client.call(Put, { key: KEY }));
    const peer = await opened(2);
    stop.abort();
    assert.equal((await canceled).outcome, 'unknown');
    const added = Buffer.concat([Buffer.of(0x40), block({ 'grpc-status': '7' }).subarray(1)]);
    const last = Flag.endHeaders | Flag.endStream;
    peer.write(frame(FrameType.headers, last, 1, added), frame(FrameType.headers, last, 3, Buffer.of(0x88, 0xbe)));
    assert.equal((await other).grpcName, 'PERMISSION_DENIED');
    await peer.settle();
    assert.deepEqual(peer.received(FrameType.resetStream)[0]?.payload, u32(ErrorCode.cancel));
  });
});

describe('failures', () => {
  test('after GOAWAY, writes that the server did not accept are retried on a new connection', async (t) => {
    const { client, opened, peers } = await scene(t, {
      settings: [[Setting.maxConcurrentStreams, 2]],
      onRequest: (peer, id) => peer !== peers[0] && peer.write(success(id)),
    });
    const [accepted, ...others] = [1, 2, 3].map(() => client.call(Put, { key: KEY }));
    const peer = await opened(2);
    peer.write(goAway(2 ** 31 - 1), goAway(1));
    await Promise.all(others);
    assert.equal(peers[1]?.received(FrameType.headers).length, 2);
    peer.write(success(1));
    await accepted;
    await waitUntil(() => peer.socket.closed, 'the old connection is closed');
  });

  test('a write has an unknown outcome if the server accepts it, sends GOAWAY and disconnects', async (t) => {
    const { client, peers } = await scene(t, { onRequest: (peer) => peer.socket.end(goAway(1, 11, 'too_many_pings')) });
    const { outcome, message } = await failure(client.call(Put, { key: KEY }));
    assert.deepEqual([outcome, peers.length], ['unknown', 1]);
    assert.match(message, /GOAWAY with code 11 \(too_many_pings\)/);
  });

  const ofCall: readonly (readonly [readonly Buffer[], string, string, RegExp])[] = [
    [[html(502), data(1, Buffer.from('<html>'))], 'UNAVAILABLE', 'unknown', /HTTP status 502/],
    [[html(403)], 'PERMISSION_DENIED', 'rejected', /HTTP status 403/],
    [[html(200)], 'UNKNOWN', 'unknown', /HTTP status 200/],
    [[reset(1, ErrorCode.internalError)], 'UNAVAILABLE', 'unknown', /reset the stream/],
    [[head(1), reset(1, ErrorCode.refusedStream)], 'UNAVAILABLE', 'unknown', /refused the stream/],
    [[head(1), frame(FrameType.data, Flag.endStream, 1, EMPTY_MESSAGE)], 'UNAVAILABLE', 'unknown', /without a status/],
    [[head(1), data(1, EMPTY_MESSAGE), lastHeaders(1, { a: 'b' })], 'UNKNOWN', 'unknown', /have no gRPC status/],
    [[head(1), data(1, EMPTY_MESSAGE), lastHeaders(1, { 'grpc-status': '' })], 'UNKNOWN', 'unknown', /^$/],
    [[head(1), lastHeaders(1)], 'INTERNAL', 'unknown', /without sending a response message/],
    [[head(1), data(1, Buffer.alloc(10))], 'INTERNAL', 'unknown', /more than one message/],
    [
      [head(1), data(1, Buffer.of(0, 0, 0, 0, 2, 8)), lastHeaders(1)],
      'INTERNAL',
      'unknown',
      /in the middle of a message/,
    ],
    [[head(1), data(1, Buffer.of(0, 0, 0, 0, 1, 0)), lastHeaders(1)], 'INTERNAL', 'unknown', /malformed/],
    [[head(1), data(1, Buffer.of(0, 255, 0, 0, 0))], 'RESOURCE_EXHAUSTED', 'unknown', /exceeds the limit of 268435456/],
    [[head(1), data(1, Buffer.of(1, 0, 0, 0, 0))], 'RESOURCE_EXHAUSTED', 'unknown', /compressed/],
    [[data(1, EMPTY_MESSAGE)], 'INTERNAL', 'unknown', /before its headers/],
  ];
  test('an invalid response fails its call, but the connection stays open', async (t) => {
    for (const [frames, grpcName, outcome, message] of ofCall) {
      const { client, peers } = await scene(t, {
        onRequest: (peer, id) => peer.write(...(id === 1 ? frames : [success(id)])),
      });
      const error = await failure(client.call(Put, { key: KEY }));
      assert.match(error.message, message);
      assert.deepEqual([error.grpcName, error.outcome], [grpcName, outcome], error.message);
      await client.call(Put, { key: KEY });
      assert.equal(peers[0]?.received(FrameType.headers).length, 2);
    }
  });

  const ofConnection: readonly (readonly [readonly Buffer[], RegExp])[] = [
    [[data(1, Buffer.alloc(16_385))], /frame too large: 16385 bytes/],
    [[head(3)], /never opened/],
    [[data(0, EMPTY_MESSAGE)], /never opened/],
    [[frame(FrameType.data, Flag.padded, 1, Buffer.of(1))], /padding/],
    [[frame(FrameType.data, Flag.padded, 1)], /padding/],
    [[frame(FrameType.headers, Flag.endHeaders, 1, Buffer.of(0xff, 0x10))], /not in the table/],
    [[openBlock, data(1, EMPTY_MESSAGE)], /header block interrupted/],
    [[openBlock, ...continued(100, 0)], /too many fragments/],
    [[openBlock, ...continued(65, 16_384)], /exceeds 1048576 bytes/],
    [continued(1, 1), /unexpected frame/],
    [[frame(FrameType.pushPromise, Flag.endHeaders, 1, u32(2))], /unexpected frame/],
    [[windowUpdate(0, 2 ** 31 - 1)], /window exceeds/],
    [[windowUpdate(0, 0)], /WINDOW_UPDATE with an increment of 0/],
    [[frame(FrameType.ping, Flag.none, 0)], /invalid PING frame size/],
    [[frame(FrameType.goAway, Flag.none, 0)], /invalid GOAWAY frame size/],
    [[frame(FrameType.settings, 0, 0, settingsPayload([[Setting.maxFrameSize, 1]]))], /MAX_FRAME_SIZE/],
  ];
  test('a malformed frame closes the connection, and the next call reconnects', async (t) => {
    for (const [frames, message] of ofConnection) {
      const { client, peers } = await scene(t, {
        onRequest: (peer, id) => peer.write(...(peer === peers[0] ? frames : [success(id)])),
      });
      const error = await failure(client.call(Put, { key: KEY }));
      assert.match(error.message, message);
      assert.deepEqual([error.grpcName, error.outcome], ['UNAVAILABLE', 'unknown']);
      await client.call(Put, { key: KEY });
    }
  });

  test('the client disconnects from a server that keeps sending pings but never reads the replies', async (t) => {
    const { client, opened } = await scene(t, { callTimeoutMs: 60_000 });
    const put = failure(client.call(Put, { key: KEY }));
    const { socket } = await opened(1);
    socket.pause();
    const pings = Buffer.concat(Array.from({ length: 10_000 }, () => frame(FrameType.ping, 0, 0, Buffer.alloc(8))));
    const flood = (error?: Error | null): void => {
      if (!error) socket.write(pings, (failed) => setImmediate(flood, failed));
    };
    flood();
    assert.match((await put).message, /the server is not reading/);
  });
});
