/** Real Socket.IO servers and clients for the tests of `quorate/socket.io`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { Server, type ServerOptions } from 'socket.io';
import { io as connectSocket } from 'socket.io-client';
import { createAdapter } from '../../src/socket.io.js';
import { storeForUser } from '../stores.js';

export type Site = Awaited<ReturnType<typeof siteWith>>;

/** Starts a server with one client. The server broadcasts what a client says. */
export function site(t: TestContext, ...given: Parameters<typeof createAdapter>) {
  return siteWith(t, { adapter: createAdapter(...given) });
}

export async function siteWith(t: TestContext, options: Partial<ServerOptions>) {
  const http = createServer().listen(0, '127.0.0.1');
  const io = new Server(http, { cleanupEmptyChildNamespaces: true, ...options });
  const teams = io.of(/^\/team-/);
  io.on('connection', (socket) => socket.on('say', (value) => io.emit('said', value)));
  t.after(() => io.close());
  await once(http, 'listening');
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;

  async function visit(namespace = '/') {
    const socket = connectSocket(url + namespace, { transports: ['websocket'], forceNew: true, reconnection: false });
    t.after(() => socket.close());
    const heard: unknown[] = [];
    socket.on('said', (value) => heard.push(value));
    await new Promise<void>((resolve, reject) => socket.on('connect', resolve).on('connect_error', reject));
    return { socket, heard };
  }
  return { io, teams, visit, ...(await visit()) };
}

export async function met(...sites: readonly Site[]): Promise<void> {
  for (const { io } of sites) {
    await waitUntil(async () => (await io.sockets.adapter.serverCount()) === sites.length, 'the servers have met');
  }
}

export async function hears({ heard }: Pick<Site, 'heard'>, expected: readonly unknown[]): Promise<void> {
  await waitUntil(() => heard.length >= expected.length, 'the broadcasts arrive');
  assert.deepEqual(heard.splice(0), expected);
}

/** Starts two servers whose user has only the default prefix. */
export async function twoSites(t: TestContext) {
  const store = storeForUser(t, 'socket.io/');
  const [first, second] = [store.another(), store.another()];
  const [a, b] = [await site(t, first), await site(t, async () => second)];
  await met(a, b);
  return { store, a, b };
}

export async function leads(endpoint: string): Promise<boolean> {
  return /^etcd_server_is_leader 1/m.test(await (await fetch(`http://${endpoint}/metrics`)).text());
}

export function warningsOf(t: TestContext): (pattern: RegExp) => number {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  return (pattern) => mock.calls.filter((call) => pattern.test(String(call.arguments[0]))).length;
}

export function idsOf(sockets: readonly { readonly id: string | undefined }[]): readonly unknown[] {
  return sockets.map(({ id }) => String(id)).toSorted();
}
