/** When a request to another member fails, the error must say whether that member may have received the request. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { run } from '@quorate/testkit/servers/http-servers';
import { RequestFailure, send } from '../../src/http-api/client.js';

const ask = (address: string): ReturnType<typeof send> =>
  send({ address, method: 'GET', path: '/hello', timeoutMs: 10_000 });

test('an invalid or unreachable address fails the request with a RequestFailure', async (t) => {
  const { address } = await run(t);
  assert.equal((await ask(address)).body, 'world!');
  assert.equal((await ask(address.replace('localhost', ''))).body, 'world!');
  // This host name starts with a full-width "l" (U+FF4C), but must still resolve as localhost.
  assert.equal((await ask(address.replace('localhost', '\uff4cocalhost'))).body, 'world!');
  for (const wrong of [
    'a\u0001b:1',
    '10.0.0.300:8888',
    // TCP refuses a multicast address at once, so no packet leaves the machine.
    '[ff01::1%nothing0]:1',
    'no address',
    'http://localhost:1',
    'localhost:70000',
  ]) {
    await assert.rejects(
      () => ask(wrong),
      (error) => error instanceof RequestFailure && error.kind === 'unreachable' && error.message.includes(wrong),
      wrong,
    );
  }
});
