/** The server of `quorate ui` when a member never responds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { relayTo } from './relay-setup.js';
import { listen, serveCalls } from './support.js';

test('a read fails over to another member if the first member never responds', async (t) => {
  const paused = await listen(t, ({ url, socket }) => url === '/version' && socket.destroy());
  const { address } = await serveCalls(t, {});
  assert.equal((await (await relayTo(t, [paused, address])).call('session')).endpoint, `http://${address}`);
});
