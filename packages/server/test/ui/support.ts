/** Serves calls that a test has made, to check the guards below them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { type Member, type MemberStore, openStandalone } from '@quorate/member';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import type { AuditEntry } from '../../src/auth/audit.js';
import { CALLER_DEFAULTS, type CallerOptions, Callers } from '../../src/auth/callers.js';
import type { AnyCallTable } from '../../src/ui/common/call.js';
import { PageHandler } from '../../src/ui/http/handler.js';
import { MemberCalls } from '../../src/ui/member-calls.js';

/** Resolves with the server's host:port. */
export async function listen(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export function storeFor(t: TestContext): MemberStore {
  const store = openStandalone();
  t.after(() => store.close());
  return store;
}

interface Options extends Partial<CallerOptions> {
  readonly timeoutMs?: number;
  readonly member?: (store: MemberStore) => Pick<Member, 'executor' | 'cluster'> | undefined;
  readonly faults?: unknown[];
}

export async function serveCalls(t: TestContext, calls: AnyCallTable, options: Options = {}) {
  const { timeoutMs, member = (same) => same, faults = [], ...rest } = options;
  const store = storeFor(t);
  const callers = new Callers(() => store.executor.rights(), { ...CALLER_DEFAULTS, ...rest });
  const entries: AuditEntry[] = [];
  const { respond } = new MemberCalls({
    member: () => member(store),
    callers,
    calls,
    access: () => ({ readOnlyReason: undefined }),
    audit: { record: (entry) => entries.push(JSON.parse(JSON.stringify(entry)) as AuditEntry) },
  });
  const handler = new PageHandler({ responder: respond, timeoutMs, onFault: (error) => faults.push(error) });
  const address = await listen(t, (incoming, outgoing) => handler.handle(incoming, outgoing, '/ui'));
  t.after(() => assert.deepEqual(faults, options.faults ?? []));
  return { store, callers, entries, address, handler, page: new PageClient(`http://${address}/ui/`) };
}
