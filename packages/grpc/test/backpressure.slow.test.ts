/** Clients that read slowly or not at all are throttled and eventually dropped, without affecting other clients. */
import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { FrameType } from '../src/common/protocol.js';
import type { GrpcServerOptions } from '../src/index.js';
import { type EchoServer, startEchoServer } from './support/echo-server.js';
import { data, headers, message, RawClient, requestFields, unaryCall, windowUpdate } from './support/raw-client.js';
import { until } from './support/until.js';

/** Server options for quick tests. The short `lingerMs` makes the server check all its timeouts every 10 ms. */
const QUICK: GrpcServerOptions = { lingerMs: 40, queueBytesMax: 100_000 };
const NO_WINDOW = [4, 0] as const;
const WIDE = 100_000_000;

const large = (id: number, bytes: number): Buffer => unaryCall(id, `${bytes}`, 'Large');
const received = (client: RawClient, streamId: number): number =>
  client.frames
    .filter((one) => one.type === FrameType.data && one.streamId === streamId)
    .reduce((sum, one) => sum + one.payload.length, 0);

describe('backpressure on responses', () => {
  let server: EchoServer;
  const clients: RawClient[] = [];

  async function connect(...entries: readonly (readonly [id: number, value: number])[]): Promise<RawClient> {
    const client = await RawClient.connect(server.port, ...entries);
    clients.push(client);
    return client;
  }

  async function start(options: GrpcServerOptions = {}): Promise<void> {
    server = await startEchoServer({ ...QUICK, ...options });
  }

  const made = (): number => server.events.filter((event) => event === 'made').length;
  afterEach(async () => {
    // The server must answer a new client at once, no matter how much data other clients have left unread.
    const other = await connect();
    other.send(unaryCall(1, 'still here'));
    assert.equal(await other.outcome(1), '200 "still here" 0');
    for (const client of clients.splice(0)) client.close();
    await server.close();
    assert.equal(server.grpc.stats().bytesWaiting, 0);
  });

  it('large responses are built only as fast as the client reads them', async () => {
    await start({ lingerMs: 10_000 });
    const client = await connect([4, WIDE]);
    const ids = Array.from({ length: 100 }, (_, index) => 2 * index + 1);
    client.send(...ids.map((id) => large(id, 60_000)));
    await until(() => server.grpc.stats().callsStarted === 100 && made() === 3);
    // The server has built only three responses. The first fits in the flow-control window, and the other two fill the
    // send queue.
    client.send(unaryCall(1001, 'small'));
    await until(() => server.grpc.stats().callsStarted === 101);
    assert.equal(made(), 3);
    client.send(windowUpdate(0, WIDE));
    await Promise.all(ids.map((id) => client.outcome(id)));
    for (const id of ids) assert.equal(received(client, id), 60_005);
    assert.equal(await client.outcome(1001), '200 "small" 0');
  });

  it('a chunked response is aborted when the client stops reading it', async () => {
    await start({ lingerMs: 10_000, unreadMs: 200 });
    const client = await connect([4, 1_000_000]);
    client.send(windowUpdate(0, WIDE), unaryCall(1, '5000000', 'Parts'), unaryCall(3, '5000000', 'Parts'));
    await until(() => received(client, 1) === 1_000_000 && received(client, 3) === 1_000_000);
    assert.ok(server.grpc.stats().bytesWaiting < 200_000);
    client.send(windowUpdate(1, WIDE));
    assert.ok((await client.outcome(1)).endsWith('p" 0'));
    assert.equal(received(client, 1), 5_000_005);
    assert.ok((await client.outcome(3)).endsWith(' 14 grpc: the client did not read the response'));
    assert.deepEqual(server.events, ['gave up']);
  });

  it('an unread response does not block other responses on the connection', async () => {
    await start();
    const client = await connect(NO_WINDOW);
    client.send(large(1, 200_000), large(3, 50), windowUpdate(3, 1000));
    await client.outcome(3);
    assert.equal(received(client, 3), 55);
    assert.equal(received(client, 1), 0);
    client.send(windowUpdate(0, WIDE), windowUpdate(1, WIDE));
    await client.outcome(1);
    assert.equal(received(client, 1), 200_005);
  });

  it('no response is built for a call that is cancelled while the send queue is full', async () => {
    await start({ lingerMs: 10_000 });
    const client = await connect(NO_WINDOW);
    client.send(large(1, 200_000));
    await until(() => made() === 1);
    client.send(headers(3, requestFields('Large', ['grpc-timeout', '20m'])), data(3, message('100')));
    assert.match(await client.outcome(3), / 4 context deadline exceeded$/);
    assert.deepEqual(server.events, ['made', 'gave up']);
  });

  it('a handler that waited for space in the send queue is not notified again when its call times out', async () => {
    await start({ lingerMs: 10_000 });
    const client = await connect(NO_WINDOW);
    client.send(large(1, 200_000));
    await until(() => made() === 1);
    client.send(headers(3, requestFields('Wait', ['grpc-timeout', '300m'])), data(3, message('')));
    client.send(windowUpdate(0, WIDE), windowUpdate(1, WIDE));
    await client.outcome(1);
    assert.match(await client.outcome(3), / 4 context deadline exceeded$/);
    assert.deepEqual(server.events, ['made', 'told']);
  });

  it('an unread response times out, except on a bidirectional stream', async () => {
    await start({ unreadMs: 60 });
    const client = await connect(NO_WINDOW);
    client.send(headers(1, requestFields('Open')));
    await until(() => server.open.length === 1);
    server.open[0]?.send(Buffer.alloc(1000));
    client.send(large(3, 200_000));
    const unread = '200 14 grpc: the client did not read the response';
    assert.equal(await client.outcome(3), unread);
    // The server also fails a server-streaming call if the client does not read its message.
    client.send(unaryCall(5, '', 'Follow'));
    await until(() => server.open.length === 2);
    server.open[1]?.send(Buffer.alloc(1000));
    assert.equal(await client.outcome(5), unread);
    assert.deepEqual(server.events, ['made', 'cancel protocol']);
    client.send(windowUpdate(1, 2000));
    await until(() => received(client, 1) === 1005);
  });

  it('a message sent on many streams is buffered only once', async () => {
    await start({ serverQueueBytesMax: 3_000_000 });
    const shared = Buffer.alloc(1_400_000);
    const others: RawClient[] = [];
    for (let count = 0; count < 9; count++) others.push(await connect(NO_WINDOW));
    for (const client of others) {
      client.send(...Array.from({ length: 46 }, (_, index) => headers(2 * index + 1, requestFields('Open'))));
    }
    await until(() => server.open.length === 9 * 46);
    for (const call of server.open) call.send(shared);
    const { bytesWaiting } = server.grpc.stats();
    assert.ok(bytesWaiting >= 1_400_000 && bytesWaiting < 2_000_000, `${bytesWaiting}`);
    // Let time pass by making 20 calls from another client. If the server were going to drop the clients that do not
    // read, it would do so meanwhile.
    const reader = await connect([4, WIDE]);
    reader.send(windowUpdate(0, WIDE));
    for (let id = 1; id < 40; id += 2) {
      reader.send(large(id, 300_000));
      await reader.outcome(id);
    }
    assert.deepEqual([...new Set(server.events)], ['made']);
  });

  it('the calls that have been stalled the longest are aborted when the send queue overflows', async () => {
    await start({ serverQueueBytesMax: 1_000_000, queueBytesMax: 10_000_000 });
    const first = await connect(NO_WINDOW);
    first.send(large(1, 600_000));
    await until(() => made() === 1);
    await new Promise((resolve) => setTimeout(resolve, 50));
    const second = await connect(NO_WINDOW);
    second.send(large(1, 600_000));
    assert.equal(await first.outcome(1), '200 14 grpc: the client did not read the response');
    second.send(windowUpdate(0, WIDE), windowUpdate(1, WIDE));
    await second.outcome(1);
    assert.equal(received(second, 1), 600_005);
  });

  it('when the server-wide send queue is full, large responses are delayed, not rejected', async () => {
    await start({ serverQueueBytesMax: 1_000_000 });
    const others: RawClient[] = [];
    for (let count = 0; count < 10; count++) others.push(await connect([4, WIDE]));
    // Let every client read a few bytes at a time, so that the server does not abort its call as stalled.
    const reading = setInterval(() => {
      for (const client of others) client.send(windowUpdate(0, 10));
    }, 5);
    for (const client of others) client.send(large(1, 600_000));
    await until(() => server.grpc.stats().callsStarted === 10);
    assert.equal(made(), 2);
    clearInterval(reading);
    for (const client of others) client.send(windowUpdate(0, WIDE));
    for (const client of others) {
      await client.outcome(1);
      assert.equal(received(client, 1), 600_005);
    }
  });

  it('streams pause while their connection is congested and resume when it drains', async () => {
    await start({ lingerMs: 10_000, queueBytesMax: 12_500 });
    const client = await connect([4, WIDE]);
    const streams = 300;
    client.send(...Array.from({ length: streams }, (_, index) => headers(2 * index + 1, requestFields('Open'))));
    await until(() => server.open.length === streams);
    const left = server.open.map(() => 20);
    for (const [index, call] of server.open.entries()) {
      const goOn = (): void => {
        while ((left[index] as number) > 0 && !call.isFull) {
          left[index] = (left[index] as number) - 1;
          call.send(Buffer.alloc(2000));
        }
      };
      call.onDrain(goOn);
      goOn();
    }
    // Data that exceeds the connection's window is queued, but only up to the queue's limit.
    assert.ok(server.grpc.stats().bytesWaiting < 200_000);
    client.send(windowUpdate(0, WIDE));
    const isWhole = (_: unknown, index: number): boolean => received(client, 2 * index + 1) === 20 * 2005;
    await until(() => client.bytesRead > streams * 20 * 2005 && server.open.every(isWhole));
    assert.equal(server.grpc.stats().calls, streams);
  });

  it('incoming messages are paused while the client does not read the responses', async (t) => {
    // A waiting response counts with its whole block of the Buffer pool. A block of 64 KiB would hold all 100.
    const { poolSize } = Buffer;
    t.after(() => (Buffer.poolSize = poolSize));
    Buffer.poolSize = 8192;
    for (let used = 0; used <= poolSize; used += 2048) Buffer.allocUnsafe(2048);

    await start({ callQueueBytesHigh: 1000 });
    const client = await connect(NO_WINDOW);
    client.send(headers(1, requestFields('Chat')));
    client.send(...Array.from({ length: 100 }, () => data(1, message(Buffer.alloc(300)), 0)));
    await until(() => server.grpc.stats().bytesWaiting > 0);
    client.send(headers(3, requestFields('Chat')), windowUpdate(3, WIDE), data(3, message('here')));
    assert.equal(await client.outcome(3), '200 "here" 0');
    assert.ok(server.grpc.stats().bytesWaiting < 20_000);
    client.send(windowUpdate(1, WIDE));
    await until(() => received(client, 1) === 100 * 305);
  });
});
