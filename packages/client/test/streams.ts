/** Helper for tests of watches. */
import type { TestContext } from 'node:test';
import { type Client, wireOf } from '../src/client.js';

/** Returns a function that counts the client's further watch streams. A watch opens another to resume. */
export function streamsOf(t: TestContext, client: Client): () => number {
  const { mock } = t.mock.method(wireOf(client).calls, 'stream');
  return () => mock.calls.filter(({ arguments: [{ name }] }) => name === 'Watch').length;
}
