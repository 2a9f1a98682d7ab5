/** Helper for tests that need each write to be one plain request. */
import type { TestContext } from 'node:test';
import { type Client, wireOf } from '../src/client.js';

/** Keeps the client as it is just after a server has refused a request id. */
export function withoutRequestIds(t: TestContext, client: Client): void {
  const { requestIds: numbering } = wireOf(client).calls;
  const begin = numbering.begin.bind(numbering);
  t.mock.method(numbering, 'begin', () => {
    numbering.markSupported();
    numbering.markUnsupported();
    return begin();
  });
}
