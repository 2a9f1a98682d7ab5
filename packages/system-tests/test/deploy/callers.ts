/** The ways in which tests call the members of a deployment. */
import assert from 'node:assert/strict';
import { Agent } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, createSecureContext, type SecureContextOptions } from 'node:tls';
import { type HttpCall, type HttpResult, httpCall, type ProcessCluster, shareOf } from '@quorate/testkit';

export const MODES = ['with TLS and users', 'plain'] as const;
export type Mode = (typeof MODES)[number];
/** The modes in which this run starts members. The usual seed chooses TLS, which uses more of the shipped files. */
export const CHOSEN_MODES: readonly Mode[] = shareOf(MODES);

export type Caller = (call: HttpCall) => Promise<HttpResult>;

export interface Credentials {
  readonly tls?: Pick<SecureContextOptions, 'ca' | 'cert' | 'key'> | undefined;
  readonly rootPassword?: string | undefined;
  readonly token?: string | undefined;
}

const POLL_EVERY_MS = 150;

/** With TLS, the server's certificate must be valid for `localhost`, as for a forwarded port. */
export function callerWith({ tls, rootPassword, token }: Credentials): Caller {
  const basic = `Basic ${Buffer.from(`root:${rootPassword}`).toString('base64')}`;
  const authorization = rootPassword === undefined ? token : basic;
  const headers = authorization === undefined ? {} : { authorization };
  if (tls === undefined) return (call) => httpCall({ ...call, headers });
  const secureContext = createSecureContext(tls);
  const agent = Object.assign(new Agent({ keepAlive: true }), {
    createConnection: ({ host, port }: { readonly host: string; readonly port: number }) =>
      connect({ host, port, servername: 'localhost', secureContext }),
  });
  return (call) => httpCall({ ...call, headers, agent });
}

/**
 * Runs a scenario while each stranger keeps reading a key at every member. Fails if the store ever answers one of them.
 */
export async function keepsOut(
  cluster: ProcessCluster,
  strangers: readonly Caller[],
  scenario: () => Promise<void>,
): Promise<void> {
  const over = new AbortController();
  const answered = new Set<string>();
  const polls = strangers.map(async (stranger, index) => {
    while (!over.signal.aborted) {
      for (const { name, address } of cluster.members.slice()) {
        const result = await stranger({ address, method: 'POST', path: '/v3/kv/range', body: { key: 'YQ==' } });
        if (result.kind === 'answer' && result.status === 200) {
          answered.add(`${name} answered stranger ${index}: ${result.body}`);
        }
      }
      await delay(POLL_EVERY_MS);
    }
  });
  try {
    await scenario();
  } finally {
    over.abort();
    await Promise.all(polls);
  }
  assert.deepEqual([...answered], []);
}
