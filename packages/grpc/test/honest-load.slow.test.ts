/** Tests that heavy load from well-behaved clients is never refused or cut off, and does not delay other clients. */
import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { FrameType } from '../src/common/protocol.js';
import { CallTable } from '../src/http2/call-table.js';
import type { GrpcServerOptions } from '../src/index.js';
import { type EchoServer, startEchoServer } from './support/echo-server.js';
import {
  data,
  headers,
  message,
  RawClient,
  requestFields,
  resetStream,
  settings,
  unaryCall,
} from './support/raw-client.js';
import { until } from './support/until.js';

const CALLS = 4000;

/** The ids of a client's first streams. */
const ids = (count: number): number[] => Array.from({ length: count }, (_, index) => 2 * index + 1);

describe('legitimate heavy load', () => {
  let server: EchoServer;
  const clients: RawClient[] = [];

  async function start(options: GrpcServerOptions = {}): Promise<RawClient> {
    server = await startEchoServer(options);
    return connect();
  }

  async function connect(...entries: readonly (readonly [id: number, value: number])[]): Promise<RawClient> {
    const client = await RawClient.connect(server.port, ...entries);
    clients.push(client);
    return client;
  }

  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await server.close();
  });

  it('a client can cancel many calls at once without losing its connection', async () => {
    const client = await start({ cancelBurst: 100, cancelsPerSecond: 1 });
    client.send(...ids(CALLS).map((id) => Buffer.concat([headers(id, requestFields('Hold')), data(id, message(''))])));
    await until(() => server.held.length === CALLS);
    // Wait before cancelling, so that the cancellations are exempt from the rate limit. The limit applies only to calls
    // that have just begun.
    await delay(20);
    client.send(...ids(CALLS).map((id) => resetStream(id, 8)));
    client.send(unaryCall(2 * CALLS + 1));
    assert.equal(await client.outcome(2 * CALLS + 1), '200 "hi" 0');
    assert.equal(server.grpc.stats().callsCancelled, CALLS);
  });

  it('a client is not disconnected for cancelling many calls that have already timed out', async () => {
    const client = await start({ idleFrameBurst: 100, idleFramesPerSecond: 1 });
    const hold = requestFields('Hold', ['grpc-timeout', '5m']);
    client.send(...ids(CALLS).map((id) => Buffer.concat([headers(id, hold), data(id, message(''))])));
    await until(() => server.grpc.stats().callsStarted === CALLS && server.grpc.stats().calls === 0);
    client.send(...ids(CALLS).map((id) => resetStream(id, 8)));
    client.send(unaryCall(2 * CALLS + 1));
    assert.equal(await client.outcome(2 * CALLS + 1), '200 "hi" 0');
  });

  it('a SETTINGS frame does not trigger a scan of idle streams', async (t) => {
    const client = await start();
    client.send(...ids(1000).map((id) => headers(id, requestFields('Open'))));
    await until(() => server.open.length === 1000);
    const all = t.mock.method(CallTable.prototype, 'all');
    const highestCredit = t.mock.method(CallTable.prototype, 'highestCredit');
    client.send(...Array.from({ length: 500 }, (_, index) => settings([4, 65_536 + index])));
    client.send(unaryCall(2001));
    assert.equal(await client.outcome(2001), '200 "hi" 0');
    assert.equal(client.frames.filter(({ type }) => type === FrameType.settings).length, 502);
    assert.equal(all.mock.callCount() + highestCredit.mock.callCount(), 0);
  });
});
