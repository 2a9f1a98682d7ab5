/** The setup that the tests of the relay share. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import { type PageServerOptions, startPageServer } from '../../src/ui/page-server.js';

export async function relayTo(
  t: TestContext,
  addresses: readonly string[],
  more: Partial<PageServerOptions> = {},
): Promise<PageClient> {
  const server = await startPageServer({ port: 0, endpoints: () => addresses, onFault: assert.ifError, ...more });
  t.after(() => server.close());
  return new PageClient(server.url);
}
