/** A burst of costly messages leaves turns of the event loop to others, and loses nothing. */
import assert from 'node:assert/strict';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { GrpcServer } from '../src/index.js';
import { EventLoopBudget, eventLoopBudget } from '../src/serving.js';
import { listening } from './support/echo-server.js';
import { data, headers, message, RawClient, requestFields } from './support/raw-client.js';
import { until } from './support/until.js';

const NUMBERS = Array.from({ length: 20 }, (_, index) => index);
const GZIP = ['grpc-encoding', 'gzip'] as const;
const zipped = (number: number): Buffer => message(gzipSync(Buffer.of(number)), 1);

const BURSTS: Readonly<Record<string, readonly Buffer[]>> = {
  'large calls': NUMBERS.flatMap((n) => [headers(2 * n + 1), data(2 * n + 1, message(Buffer.alloc(9_000, n)))]),
  'compressed calls': NUMBERS.flatMap((n) => [
    headers(2 * n + 1, requestFields('Unary', GZIP)),
    data(2 * n + 1, zipped(n)),
  ]),
  'messages in one frame': [headers(1, requestFields('Chat', GZIP)), data(1, Buffer.concat(NUMBERS.map(zipped)))],
};

async function clientOf(t: TestContext, grpc: GrpcServer): Promise<RawClient> {
  const listener = createServer((socket) => grpc.accept(socket));
  await listening(listener);
  const client = await RawClient.connect((listener.address() as AddressInfo).port);
  t.after(async () => {
    client.close();
    listener.close();
    await grpc.close(0);
  });
  return client;
}

for (const [name, frames] of Object.entries(BURSTS)) {
  test(`the server processes ${name} in order and yields to the event loop between them`, async (t) => {
    const events: unknown[] = [];
    const work = (request: Uint8Array): void => {
      events.push(request.at(-1));
      setImmediate(() => events.push('other work'));
      eventLoopBudget.spend(1_000);
    };
    const grpc = new GrpcServer({});
    grpc.unary('/test.Echo/Unary', (_call, request) => work(request));
    grpc.bidi('/test.Echo/Chat', (call) => call.onMessage(work));
    const client = await clientOf(t, grpc);
    client.send(...frames);
    await until(() => events.length === 2 * NUMBERS.length);
    assert.deepEqual(
      events,
      NUMBERS.flatMap((number) => [number, 'other work']),
    );
  });
}

test('the server processes only a few bytes per connection once it is due to yield to the event loop', () => {
  const line = new EventLoopBudget();
  const [flood, probe] = [{}, {}];
  assert.ok(line.admits(flood, 65_536));
  line.spend(1_000);
  assert.equal(Array.from({ length: 1_000 }, () => line.admits(flood, 1)).filter(Boolean).length, 15);
  assert.ok(line.admits(probe, 200));
});

test('the server yields to the event loop between calls that arrive in one-byte frames', async (t) => {
  const events: string[] = [];
  const grpc = new GrpcServer({});
  grpc.unary('/test.Echo/Unary', () => {
    events.push('call');
    setImmediate(() => events.push('other work'));
  });
  const clients = await Promise.all([1, 2, 3].map(() => clientOf(t, grpc)));
  // Each reading of this clock uses up a turn.
  let nowMs = performance.now();
  t.mock.method(performance, 'now', () => (nowMs += 10));
  const frames = [...message(Buffer.alloc(200))].map((byte) => data(1, Buffer.of(byte), 0));
  for (const client of clients) client.send(Buffer.concat([headers(1), ...frames, data(1, Buffer.alloc(0))]));
  await until(() => events.length === 6);
  assert.equal(events.join(), 'call,other work,'.repeat(3).slice(0, -1));
});

test('a long stream of small messages does not block the event loop', async (t) => {
  const events: string[] = [];
  const grpc = new GrpcServer({});
  grpc.bidi('/test.Echo/Chat', (call) =>
    call.onMessage(() => {
      if (events.push('message') === 1) setImmediate(() => events.push('other work'));
      eventLoopBudget.spend(1_000);
    }),
  );
  const client = await clientOf(t, grpc);
  client.send(
    headers(1, requestFields('Chat')),
    data(1, Buffer.concat(Array.from({ length: 200 }, () => message('')))),
  );
  await until(() => events.length === 201);
  assert.ok(events.indexOf('other work') < 50, events.join());
});
