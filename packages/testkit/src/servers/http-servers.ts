/** Starts a test server on a free port, backed by an in-memory member. */
import type { TestContext } from 'node:test';
import { formatAddress } from '@quorate/server/config';
import { HttpApi, HttpServer, type HttpServerOptions } from '@quorate/server/internal';
import { FakeMember } from './fake-member.js';

const LIMITS = { keyBytesMax: 100, valueBytesMax: 200, keysMax: 1000 };

export interface RunningHttpServer {
  readonly member: FakeMember;
  readonly server: HttpServer;
  readonly address: string;
  readonly observed: string[];
  /** The requests that node:http handled instead of the fast path. */
  readonly slowPathRequests: string[];
}

export async function run(t: TestContext, options: Partial<HttpServerOptions> = {}): Promise<RunningHttpServer> {
  const member = new FakeMember();
  const observed: string[] = [];
  const slowPathRequests: string[] = [];
  const server = new HttpServer(new HttpApi(member, { limits: LIMITS, version: {} }), {
    bodyBytesMax: 2048,
    httpTimeoutMs: 30_000,
    writeTimeoutMs: 30_000,
    requestsMax: 100,
    connectionsMax: 100,
    observe: (method, path, status) => observed.push(`${method} ${path} ${status}`),
    gateway: ({ method, url }) => {
      slowPathRequests.push(`${method} ${url}`);
      return false;
    },
    ...options,
  });

  const address = formatAddress(await server.listen('localhost:0'));
  t.after(async () => {
    server.destroyConnections();
    await server.drain().catch(() => {});
  });
  return { member, server, address, observed, slowPathRequests };
}
