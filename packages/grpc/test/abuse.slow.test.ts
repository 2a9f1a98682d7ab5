/** The server cuts off hostile or broken clients cheaply, without affecting other clients. */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it, mock } from 'node:test';
import { gzipSync } from 'node:zlib';
import { Flag, FrameType } from '../src/common/protocol.js';
import { literalFields } from '../src/hpack/encoder.js';
import type { GrpcServerOptions } from '../src/index.js';
import { TestClock } from './support/clock.js';
import { type EchoServer, startEchoServer } from './support/echo-server.js';
import {
  data,
  frame,
  headers,
  message,
  ping,
  RawClient,
  requestFields,
  resetStream,
  settings,
  u32,
  unaryCall,
  windowUpdate,
} from './support/raw-client.js';
import { until } from './support/until.js';

async function endsCalmly(one: RawClient): Promise<void> {
  assert.equal(await one.error(FrameType.goAway), 'enhanceYourCalm');
  await one.closed();
}

/** Sends the same bytes over and over, until the connection ends. */
async function flood(one: RawClient, bytes: Uint8Array, times: number): Promise<void> {
  const hundred = Buffer.concat(Array.from({ length: 100 }, () => bytes));
  for (let sent = 0; sent < times && !one.isClosed; sent += 100) {
    one.send(hundred);
    if (sent % 1000 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
}

const HANDSHAKE_MS = 5000;

/** Abuse limits that are low enough for a test to reach quickly. */
const SMALL_BUDGETS: GrpcServerOptions = {
  cancelBurst: 1000,
  cancelsPerSecond: 200,
  idleFrameBurst: 2000,
  idleFramesPerSecond: 500,
};

describe('protection against abusive clients', () => {
  let server: EchoServer;
  let clock: TestClock;
  const clients: RawClient[] = [];

  // The server's rate limits refill over time. Freeze the clock, so that the results do not depend on the machine's
  // speed.
  beforeEach(() => {
    clock = new TestClock({ mock });
  });

  async function start(options: GrpcServerOptions = {}): Promise<void> {
    server = await startEchoServer({ ...SMALL_BUDGETS, ...options });
  }

  async function client(...entries: readonly (readonly [id: number, value: number])[]): Promise<RawClient> {
    const one = await RawClient.connect(server.port, ...entries);
    clients.push(one);
    return one;
  }

  afterEach(async () => {
    // After each attack, the server must still answer a new client.
    const other = await client();
    other.send(unaryCall(1, 'still here'));
    assert.equal(await other.outcome(1), '200 "still here" 0');
    for (const one of clients.splice(0)) one.close();
    mock.reset();
    await server.close();
  });

  it('the server limits rapid resets (calls that are cancelled immediately)', async () => {
    await start();
    const one = await client();
    for (let id = 1; id < 2 * 1500; id += 2) one.send(headers(id, requestFields('Hold')), resetStream(id, 8));
    await endsCalmly(one);
    assert.ok(server.grpc.stats().callsStarted <= 1200);
    assert.equal(server.grpc.stats().calls, 0);
  });

  it('stream resets caused by client errors count towards the rapid reset limit', async () => {
    await start();
    const one = await client();
    for (let id = 1; id < 2 * 1500; id += 2) one.send(headers(id, requestFields('Hold')), windowUpdate(id, 0));
    await endsCalmly(one);
  });

  it('malformed requests count towards the rapid reset limit', async () => {
    await start();
    const one = await client();
    for (let id = 1; id < 2 * 1500; id += 2) one.send(headers(id, [['a', 'b']]));
    await endsCalmly(one);
  });

  it('the server limits the total size of CONTINUATION frames', async () => {
    await start();
    const one = await client();
    one.send(frame(FrameType.headers, 0, 1, literalFields(requestFields())));
    for (let count = 0; count < 70; count++) one.send(frame(FrameType.continuation, 0, 1, Buffer.alloc(16_384)));
    await endsCalmly(one);
  });

  it('the server limits the number of CONTINUATION frames', async () => {
    await start();
    const one = await client();
    one.send(frame(FrameType.headers, 0, 1, literalFields(requestFields())));
    await flood(one, frame(FrameType.continuation, 0, 1), 1000);
    await endsCalmly(one);
  });

  it('the server rejects a header compression bomb without keeping its headers in memory', async () => {
    await start();
    const one = await client();
    const large = Buffer.from(literalFields([['x-bomb', 'b'.repeat(3000)]]));
    large[0] = 0x40;
    const block = Buffer.concat([literalFields(requestFields()), large, Buffer.alloc(12_000, 0xbe)]);
    const before = process.memoryUsage().heapUsed;
    for (let id = 1; id < 100; id += 2) {
      one.send(frame(FrameType.headers, Flag.endHeaders | Flag.endStream, id, block));
      assert.match(await one.outcome(id), /^200 8 received metadata larger than max \(\d+ vs. 1048576\)$/);
    }
    assert.ok(process.memoryUsage().heapUsed - before < 50_000_000);
    one.send(unaryCall(201));
    assert.equal(await one.outcome(201), '200 "hi" 0');
  });

  it('the server rejects a gzip bomb', async () => {
    await start();
    const one = await client();
    const bomb = gzipSync(Buffer.alloc(50_000_000));
    one.send(headers(1, requestFields('Unary', ['grpc-encoding', 'gzip'])));
    const whole = message(bomb, 1);
    for (let at = 0; at < whole.length; at += 16_000) {
      one.send(data(1, whole.subarray(at, at + 16_000), at + 16_000 >= whole.length ? Flag.endStream : 0));
    }
    assert.equal(await one.outcome(1), '200 8 grpc: received message after decompression larger than max 2097152');
  });

  it('a client that pings too often is disconnected', async () => {
    await start();
    const one = await client();
    for (let count = 0; count < 5; count++) one.send(ping());
    const { payload } = await one.next(FrameType.goAway);
    assert.equal(payload.subarray(8).toString(), 'too_many_pings');
    await endsCalmly(one);
  });

  it('a client is allowed to send a ping after each stream message', async () => {
    await start();
    const one = await client();
    one.send(headers(1, requestFields('Open')));
    await until(() => server.open.length === 1);
    for (let count = 1; count <= 20; count++) {
      server.open[0]?.send(Buffer.alloc(1000));
      await until(() => one.frames.filter(({ type }) => type === FrameType.data).length === count);
      one.send(ping(Buffer.alloc(8, count)));
      await until(() => one.frames.filter(({ type }) => type === FrameType.ping).length === count);
    }
    assert.equal(one.isClosed, false);
  });

  it('a client is allowed to send a ping after each response', async () => {
    await start();
    const one = await client();
    for (let id = 1; id < 40; id += 2) {
      one.send(unaryCall(id), ping(Buffer.alloc(8, id)));
      assert.equal(await one.outcome(id), '200 "hi" 0');
      await until(() => one.frames.filter(({ type }) => type === FrameType.ping).length === (id + 1) / 2);
    }
    assert.equal(one.find(FrameType.goAway), undefined);
  });

  const floods: readonly (readonly [name: string, bytes: Uint8Array])[] = [
    ['SETTINGS', settings([4, 65_535])],
    ['SETTINGS acknowledgements', frame(FrameType.settings, Flag.ack, 0)],
    ['PRIORITY', frame(FrameType.priority, 0, 3, Buffer.alloc(5))],
    ['frames of unknown types', frame(0x42, 0, 0)],
    ['empty DATA', data(1, Buffer.alloc(0), 0)],
    ['padding-only DATA', data(1, Buffer.of(1, 0), Flag.padded)],
    ['WINDOW_UPDATE', windowUpdate(1, 1)],
    ['unsolicited PING acknowledgements', frame(FrameType.ping, Flag.ack, 0, Buffer.alloc(8))],
    ['RST_STREAM on closed streams', resetStream(3, 8)],
    ['GOAWAY', frame(FrameType.goAway, 0, 0, Buffer.alloc(8))],
  ];
  for (const [name, bytes] of floods) {
    it(`the server closes the connection on a flood of ${name}`, async () => {
      await start();
      const one = await client();
      one.send(headers(1, requestFields('Hold')), unaryCall(3));
      await flood(one, bytes, 20_000);
      await endsCalmly(one);
    });
  }

  it('the server stops reading from a client that does not read its responses', async () => {
    await start({ socketQueueBytesMax: 100_000, socketQueueBytesHigh: 50_000, keepAliveTimeoutMs: 200 });
    const one = await client([4, 0x7fffffff]);
    one.send(windowUpdate(0, 0x7fff0000 - 65_535));
    one.socket.pause();
    // Make calls that fail. An error response consists only of headers, so flow control does not hold it back.
    const fail = message(`5|${'x'.repeat(3000)}`);
    for (let id = 1; id < 2 * 20_000; id += 2) {
      one.send(headers(id, requestFields('Fail')), data(id, fail));
      if (id % 500 === 1) await new Promise((resolve) => setImmediate(resolve));
    }
    // The client never reads its responses, so the server eventually disconnects it.
    await until(() => {
      clock.pass(100);
      return server.grpc.stats().connections === 0;
    });
    assert.ok(server.grpc.stats().bytesWritten < 20_000_000);
    assert.ok(server.grpc.stats().callsStarted < 10_000);
  });

  it('the server limits the total size of partially received messages on a connection', async () => {
    await start({ heldBytesMax: 4_194_304, callWindowBytes: 2_000_000, connectionWindowBytes: 1_000_000 });
    const one = await client();
    const begin = Buffer.concat([Buffer.of(0), u32(2_000_000), Buffer.alloc(16_000)]);
    const outcomes: Promise<string>[] = [];
    for (let id = 1; id < 2 * 400; id += 2) {
      one.send(headers(id), data(id, begin, 0));
      outcomes.push(one.outcome(id));
      await new Promise((resolve) => setImmediate(resolve));
    }
    const first = await Promise.race(outcomes);
    assert.equal(first, '200 8 grpc: too many incomplete messages on this connection');
    one.close();
    await until(() => server.grpc.stats().connections === 0);
    await Promise.all(outcomes);
  });

  it('the server buffers at most one flow-control window for a paused call', async () => {
    await start({ callWindowBytes: 50_000 });
    const one = await client();
    one.send(headers(1, requestFields('Open')));
    for (let count = 0; count < 3; count++) one.send(data(1, Buffer.alloc(16_384), 0));
    one.send(unaryCall(3));
    assert.equal(await one.outcome(3), '200 "hi" 0');
    assert.equal(one.find(FrameType.windowUpdate, 1), undefined);
    one.send(data(1, Buffer.alloc(16_384), 0));
    assert.equal(await one.error(FrameType.resetStream, 1), 'flowControlError');
    assert.deepEqual(server.events, ['cancel protocol']);
  });

  it('the connection window is replenished even if no handler reads the received data', async () => {
    await start({ connectionWindowBytes: 65_535, callWindowBytes: 1_000_000 });
    const one = await client();
    one.send(headers(1, requestFields('Open')));
    one.send(...Array.from({ length: 3 }, () => data(1, Buffer.alloc(16_384), 0)));
    assert.equal((await one.next(FrameType.windowUpdate, 0)).payload.length, 4);
    one.close();
  });

  it('calls over the concurrency limit are refused without affecting other calls', async () => {
    await start({ callsPerConnectionMax: 3 });
    const one = await client();
    for (let id = 1; id <= 7; id += 2) one.send(headers(id, requestFields('Hold')), data(id, message('')));
    assert.equal(await one.outcome(7), 'reset:refusedStream');
    server.held[0]?.reply(Buffer.from('done'));
    assert.equal(await one.outcome(1), '200 "done" 0');
    one.send(unaryCall(9));
    assert.equal(await one.outcome(9), '200 "hi" 0');
  });

  it('the server closes connections over the connection limit', async () => {
    await start({ connectionsMax: 2 });
    const [one, two, three] = [await client(), await client(), await client()];
    await three.closed();
    one.send(unaryCall(1));
    assert.equal(await one.outcome(1), '200 "hi" 0');
    two.close();
    await until(() => server.grpc.stats().connections === 1);
    assert.equal(server.grpc.stats().connectionsRefused, 1);
  });

  it('the server closes a connection that never completes the HTTP/2 handshake', async () => {
    await start({ handshakeMs: HANDSHAKE_MS });
    const one = await RawClient.bare(server.port);
    clients.push(one);
    await until(() => server.grpc.stats().connections === 1);
    clock.pass(HANDSHAKE_MS + 1000);
    await one.closed();
  });

  it('the server closes a completed call even if the client keeps sending', async () => {
    await start();
    const one = await client();
    one.send(headers(1), data(1, message('hi'), 0));
    assert.equal(await one.outcome(1), '200 "hi" 0');
    clock.pass(5000);
    assert.equal(await one.error(FrameType.resetStream, 1), 'noError');
    assert.equal(server.grpc.stats().calls, 0);
    one.send(headers(3), data(3, message('hi'), 0), data(3, Buffer.alloc(100), 0));
    assert.equal(await one.error(FrameType.resetStream, 3), 'noError');
    one.send(data(3, Buffer.alloc(100), 0), unaryCall(5));
    assert.equal(await one.outcome(5), '200 "hi" 0');
  });
});
