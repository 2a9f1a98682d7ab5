/**
 * Serves the web page on loopback for a cluster elsewhere: `quorate ui` and the playground.
 *
 * Every user of the machine can connect to loopback, and the server may hold credentials. It therefore serves the page
 * only below a secret path. A cookie could not keep that secret, because a browser sends cookies to every port of a
 * host.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { PageSession } from '@quorate/ui/protocol/session';
import onDemand from '../common/on-demand.cjs';
import { QUORATE_VERSION } from '../common/version.js';
import { type AnyCallTable, type BaseCallContext, read } from './common/call.js';
import { sendText } from './http/files.js';
import { PageHandler, withLocalCalls } from './http/handler.js';
import { Relay, type RelayOptions } from './relay.js';

const HOST = '127.0.0.1';
const SECRET_BYTES = 16;

export interface PageServerOptions extends RelayOptions {
  /** Port 0 takes a free one. */
  readonly port: number;
  /** Calls that this process handles itself instead of relaying them. */
  readonly calls?: AnyCallTable<BaseCallContext>;
  /** Whether the page shows the playground. Its session needs no member. */
  readonly isPlayground?: boolean;
  /** Timeout for non-streaming calls, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number;
  readonly onFault: (error: unknown) => void;
}

export interface PageServer {
  /** The page's address, which contains the secret. */
  readonly url: string;
  readonly relay: Relay;
  close(): Promise<void>;
}

/** Rejects if the port cannot be used. */
export async function startPageServer(options: PageServerOptions): Promise<PageServer> {
  const { port, calls, isPlayground, endpoints, timeoutMs, onFault } = options;
  const relay = new Relay(options);
  const session: AnyCallTable<BaseCallContext>[string] = read({}, () => playgroundSession(endpoints()));
  const own = isPlayground === true ? { ...calls, session } : (calls ?? {});
  const handler = new PageHandler({ responder: withLocalCalls(own, relay.respond), timeoutMs, onFault });

  const base = `/${randomBytes(SECRET_BYTES).toString('hex')}`;
  const expected = Buffer.from(base);
  const server = onDemand.http().createServer((incoming, outgoing) => {
    const given = Buffer.from(/^\/[^/?]*/.exec(incoming.url ?? '')?.[0] ?? '');
    if (given.length === expected.length && timingSafeEqual(given, expected)) handler.handle(incoming, outgoing, base);
    else sendText(outgoing, 403, 'open the full URL that the command printed', { connection: 'close' });
  });
  await once(server.listen(port, HOST), 'listening');

  return {
    url: `http://${HOST}:${(server.address() as AddressInfo).port}${base}/`,
    relay,
    close: async () => {
      handler.close();
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

function playgroundSession([address]: readonly string[]): PageSession {
  return {
    version: QUORATE_VERSION,
    ...(address !== undefined && { endpoint: `http://${address}` }),
    isAuthEnabled: false,
    isLoginNeeded: false,
    isRoot: true,
    isReadOnly: false,
    isPlayground: true,
    callsVersion: 3,
    offersSample: false,
  };
}
