/** A burst on many connections is spread over iterations of the event loop, so that heartbeats get through. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { run } from '@quorate/testkit/servers/http-servers';
import { RawConnection, waitFor } from '@quorate/testkit/servers/sockets';
import { detectProtocol } from '../../src/http/detect-protocol.js';

const CONNECTIONS = 300;
/** 64 connections overtake a spent budget, beside those that spend it. */
const PER_ITERATION_MAX = 70;
const get = (more = ''): string => `GET /hello HTTP/1.1\r\nHost: x\r\n${more}\r\n`;
const FOR_NODE = get('Transfer-Encoding: chunked\r\n').concat('0\r\n\r\n');

const BURSTS: Readonly<Record<string, { readonly earlier?: string; readonly request: string }>> = {
  'first requests': { request: get() },
  'first requests for node:http': { request: FOR_NODE },
  'requests on the fast path': { earlier: get(), request: get() },
  'requests for node:http': { earlier: FOR_NODE, request: FOR_NODE },
  'prefaces of HTTP/2': { request: 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' },
};

for (const [name, { earlier, request }] of Object.entries(BURSTS)) {
  test(`a burst of ${name} is served in full, a few dozen in each iteration`, async (t) => {
    let served = 0;
    const { address } = await run(t, {
      connectionsMax: CONNECTIONS,
      observe: () => void served++,
      http2: (socket) => {
        served++;
        socket.resume().end('Hello world!');
      },
    });
    const connections: RawConnection[] = [];
    while (connections.length < CONNECTIONS) {
      const connection = await RawConnection.open(address);
      connections.push(connection);
      if (earlier === undefined) continue;
      connection.write(earlier);
      await connection.until(/world!/);
      connection.received = '';
    }
    await waitFor(() => served === (earlier === undefined ? 0 : CONNECTIONS));

    // Each reading of this clock uses up the time budget.
    let nowMs = performance.now();
    t.mock.method(performance, 'now', () => (nowMs += 10));
    served = 0;
    for (const connection of connections) connection.write(request);
    const counts: number[] = [];
    let total = 0;
    await waitFor(() => {
      counts.push(served - total);
      total = served;
      return total === CONNECTIONS;
    });

    assert.ok(Math.max(...counts) <= PER_ITERATION_MAX, counts.join());
    await Promise.all(connections.map((connection) => connection.until(/world!/)));
    for (const { socket } of connections) socket.destroy();
  });
}

test('connections that their clients close at once are closed a few dozen in each iteration', async (t) => {
  const { address, server } = await run(t, { connectionsMax: CONNECTIONS });
  const { connections: slots } = server.claims.budget;
  const connections: RawConnection[] = [];
  while (connections.length < CONNECTIONS) connections.push(await RawConnection.open(address));
  await waitFor(() => slots.used === CONNECTIONS);

  let nowMs = performance.now();
  t.mock.method(performance, 'now', () => (nowMs += 10));
  for (const { socket } of connections) socket.destroy();
  const counts: number[] = [];
  let open = CONNECTIONS;
  await waitFor(() => {
    counts.push(open - slots.used);
    open = slots.used;
    return open === 0;
  });
  assert.ok(Math.max(...counts) <= PER_ITERATION_MAX, counts.join());
});

test('a connection whose first bytes wait behind a burst does not time out', async (t) => {
  let nowMs = performance.now();
  t.mock.method(performance, 'now', () => (nowMs += 10));
  const sockets = Array.from({ length: CONNECTIONS }, () => new PassThrough());
  let detected = 0;
  for (const socket of sockets) {
    socket.write(get());
    detectProtocol(socket as unknown as Socket, 1, () => void detected++);
  }
  await waitFor(() => detected === CONNECTIONS || sockets.some(({ destroyed }) => destroyed));
  assert.equal(detected, CONNECTIONS);
});
