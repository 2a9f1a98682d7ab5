/**
 * Tests the connection lifecycle: keep-alive, graceful and forced shutdown, TLS, bytes read before the handover, and
 * write coalescing.
 */
import assert from 'node:assert/strict';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterEach, describe, it } from 'node:test';
import { CLIENT_PREFACE, FrameType, STREAM_ID_MAX } from '../src/common/protocol.js';
import { GrpcServer, GrpcStatus, HealthService, ServingStatus } from '../src/index.js';
import { TestClock } from './support/clock.js';
import { type EchoServer, listening, registerEcho, startEchoServer } from './support/echo-server.js';
import {
  data,
  type Fields,
  frame,
  headers,
  message,
  RawClient,
  requestFields,
  settings,
  u32,
  unaryCall,
} from './support/raw-client.js';
import { until } from './support/until.js';

function healthFields(method: string): Fields {
  return requestFields().map(([name, value]) => [name, name === ':path' ? `/grpc.health.v1.Health/${method}` : value]);
}

describe('connection lifecycle', () => {
  let server: EchoServer;
  let client: RawClient;
  afterEach(async () => {
    client.close();
    await server.close();
  });

  it('the server keeps an idle connection open if the client responds to pings', async (t) => {
    const clock = new TestClock(t);
    server = await startEchoServer({ keepAliveIntervalMs: 1000, keepAliveTimeoutMs: 1000 });
    client = await RawClient.connect(server.port);
    // Wait until the server has accepted the connection. Advancing its clock earlier would have no effect.
    await client.next(FrameType.settings);
    const { grpc } = server;
    for (let count = 1; count <= 3; count++) {
      clock.pass(1500);
      await until(() => client.frames.filter((one) => one.type === FrameType.ping).length === count);
      const { bytesRead } = grpc.stats();
      client.send(frame(FrameType.ping, 1, 0, client.frames.at(-1)?.payload));
      await until(() => grpc.stats().bytesRead > bytesRead);
    }
    client.send(unaryCall(1));
    assert.equal(await client.outcome(1), '200 "hi" 0');
  });

  it('the server disconnects an unresponsive client', async (t) => {
    const clock = new TestClock(t);
    server = await startEchoServer({ keepAliveIntervalMs: 1000, keepAliveTimeoutMs: 1000 });
    client = await RawClient.connect(server.port);
    client.send(headers(1, requestFields('Hold')), data(1, message('')));
    await until(() => server.held.length === 1);
    clock.pass(1900);
    assert.equal(server.grpc.stats().connections, 1);
    clock.pass(600);
    await client.closed();
    assert.deepEqual(server.events, ['cancel connection']);
  });

  it('a graceful shutdown refuses new calls and lets active calls finish', async () => {
    server = await startEchoServer();
    client = await RawClient.connect(server.port);
    client.send(headers(1, requestFields('Hold')), data(1, message('')));
    await until(() => server.held.length === 1);
    const closed = server.grpc.close(60_000);
    const first = await client.next(FrameType.goAway);
    assert.equal(first.payload.readUInt32BE(0), STREAM_ID_MAX);
    // A call that was sent before the client got the GOAWAY is still served.
    client.send(unaryCall(3, 'late'));
    assert.equal(await client.outcome(3), '200 "late" 0');
    client.send(frame(FrameType.ping, 1, 0, (await client.next(FrameType.ping)).payload));
    await until(() => client.frames.filter((one) => one.type === FrameType.goAway).length === 2);
    assert.equal(client.frames.findLast((one) => one.type === FrameType.goAway)?.payload.readUInt32BE(0), 3);
    client.send(unaryCall(5));
    assert.equal(await client.outcome(5), 'reset:refusedStream');
    server.held[0]?.reply(Buffer.from('done'));
    assert.equal(await client.outcome(1), '200 "done" 0');
    await client.closed();
    await closed;
  });

  it('the server ends calls that are still running when the shutdown grace period expires', async (t) => {
    server = await startEchoServer();
    client = await RawClient.connect(server.port);
    client.send(headers(1, requestFields('Hold')), data(1, message('')));
    await until(() => server.held.length === 1);
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const closed = server.grpc.close(60_000);
    t.mock.timers.tick(59_999);
    assert.equal(server.events.length, 0);
    t.mock.timers.tick(1);
    t.mock.timers.reset();
    await closed;
    assert.equal(await client.outcome(1), '200 14 server is stopping');
    assert.deepEqual(server.events, ['cancel stopping']);
    await client.closed();
  });

  it('the server refuses new connections during shutdown', async () => {
    server = await startEchoServer();
    client = await RawClient.connect(server.port);
    await client.next(FrameType.settings);
    await server.grpc.close(0);
    const late = await RawClient.connect(server.port);
    await late.closed();
  });

  it('the server notifies handlers when their connection closes', async () => {
    server = await startEchoServer();
    client = await RawClient.connect(server.port);
    client.send(headers(1, requestFields('Hold')), data(1, message('')), headers(3, requestFields('Open')));
    await until(() => server.held.length + server.open.length === 2);
    client.close();
    await until(() => server.events.length === 2);
    assert.deepEqual(server.events, ['cancel connection', 'cancel connection']);
    // Messages sent after the connection has closed are dropped without an error.
    server.held[0]?.reply(Buffer.from('x'));
    assert.equal(server.open[0]?.send(Buffer.from('x')), false);
  });

  it('responding to the same call twice throws an error', async () => {
    server = await startEchoServer();
    client = await RawClient.connect(server.port);
    client.send(headers(1, requestFields('Hold')), data(1, message('')));
    await until(() => server.held.length === 1);
    server.held[0]?.reply(Buffer.from('x'));
    assert.throws(() => server.held[0]?.reply(Buffer.from('x')), /has already ended/);
  });

  it('the server can take over a socket from which some bytes have already been read', async () => {
    server = await startEchoServer();
    const grpc = new GrpcServer();
    registerEcho(grpc);
    const listener = createServer((socket: Socket) => {
      socket.once('readable', () => {
        const head = socket.read(30) as Buffer | null;
        grpc.accept(socket, head ?? undefined);
      });
    });
    await listening(listener);
    client = await RawClient.bare((listener.address() as AddressInfo).port);
    client.send(CLIENT_PREFACE, settings(), unaryCall(1));
    assert.equal(await client.outcome(1), '200 "hi" 0');
    listener.close();
    await grpc.close(0);
  });

  it('the server accepts a paused socket', async () => {
    server = await startEchoServer();
    const listener = createServer({ pauseOnConnect: true }, (socket: Socket) => server.grpc.accept(socket));
    await listening(listener);
    client = await RawClient.connect((listener.address() as AddressInfo).port);
    client.send(unaryCall(1));
    assert.equal(await client.outcome(1), '200 "hi" 0');
    listener.close();
  });

  it('the server gives a client time to read its responses during shutdown', async (t) => {
    const clock = new TestClock(t);
    server = await startEchoServer({ lingerMs: 40 });
    client = await RawClient.connect(server.port, [4, 0x7fffffff]);
    client.send(frame(FrameType.windowUpdate, 0, 0, u32(0x7fff0000 - 65_535)), headers(1, requestFields('Open')));
    await until(() => server.open.length === 1);
    client.socket.pause();
    const call = server.open[0];
    const large = Buffer.alloc(1_000_000);
    for (let count = 0; count < 30; count++) call?.send(large);
    call?.end(GrpcStatus.ok);
    const closed = server.grpc.close(60_000);
    clock.pass(100);
    client.socket.resume();
    await until(() => client.bytesRead > 30_000_000);
    client.send(frame(FrameType.data, 1, 1, Buffer.alloc(0)));
    assert.ok((await client.outcome(1)).endsWith(' 0'));
    client.send(frame(FrameType.ping, 1, 0, (await client.next(FrameType.ping)).payload));
    await closed;
  });

  it('the server batches all responses from one event loop iteration into a single write', async () => {
    server = await startEchoServer();
    const grpc = new GrpcServer();
    registerEcho(grpc);
    let writes = 0;
    const listener = createServer((socket: Socket) => {
      const write = socket.write.bind<(chunk: Uint8Array) => boolean>(socket);
      socket.write = (chunk: Uint8Array | string): boolean => {
        writes += 1;
        return write(chunk as Uint8Array);
      };
      grpc.accept(socket);
    });
    await listening(listener);
    client = await RawClient.connect((listener.address() as AddressInfo).port);
    await client.next(FrameType.settings);
    await until(() => client.frames.length >= 3);
    const before = writes;
    client.send(...Array.from({ length: 50 }, (_, index) => unaryCall(2 * index + 1)));
    assert.equal(await client.outcome(99), '200 "hi" 0');
    assert.equal(writes - before, 1);
    listener.close();
    await grpc.close(0);
  });

  it('Health.Watch clients are notified when the serving status changes', async () => {
    server = await startEchoServer();
    const grpc = new GrpcServer();
    const health = new HealthService(grpc);
    const listener = createServer((socket: Socket) => grpc.accept(socket));
    await listening(listener);
    client = await RawClient.connect((listener.address() as AddressInfo).port);
    client.send(headers(1, healthFields('Check')), data(1, message('')));
    assert.equal(await client.outcome(1), `200 "${Buffer.of(8, 2).toString()}" 0`);
    client.send(headers(3, healthFields('Check')), data(3, message(Buffer.from('\n\x03abc'))));
    assert.equal(await client.outcome(3), '200 5 unknown service');
    health.set('x'.repeat(200), ServingStatus.serving);
    client.send(headers(7, healthFields('List')), data(7, message('')));
    await client.outcome(7);
    const list = client.find(FrameType.data, 7)?.payload.subarray(5);
    const named = Buffer.concat([
      Buffer.from('\n\xcf\x01\n\xc8\x01', 'latin1'),
      Buffer.alloc(200, 'x'),
      Buffer.of(18, 2, 8, 1),
    ]);
    assert.deepEqual(list, Buffer.concat([Buffer.of(10, 6, 10, 0, 18, 2, 8, 2), named]));
    client.send(headers(9, healthFields('Watch')), data(9, message(Buffer.from('\n\x03abc'))));
    const seen = (): number[] =>
      client.frames
        .filter((one) => one.type === FrameType.data && one.streamId === 9)
        .map((one) => one.payload[6] ?? -1);
    await until(() => seen().length === 1);
    health.set('abc', ServingStatus.serving);
    health.set('abc', ServingStatus.serving);
    health.set('abc', ServingStatus.notServing);
    await until(() => seen().length === 3);
    assert.deepEqual(seen(), [ServingStatus.serviceUnknown, ServingStatus.serving, ServingStatus.notServing]);
    listener.close();
    await grpc.close(0);
  });
});
