/** Tests what is left for locks and workers when subscriptions or watches reach `callsMax`. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { connect } from '../src/index.js';
import { type Servers, startServers } from './servers.js';

describe('a client at callsMax', () => {
  let servers: Servers;
  before(async () => {
    servers = await startServers('quorate');
  });
  after(() => servers.stop());

  test('a subscription beyond callsMax is refused, and locks and workers go on', { timeout: 60_000 }, async () => {
    await using store = await connect(servers.endpoints, { callsMax: 8 });
    const subscribe = (user: number) => store.channel(`inbox/${user}`).subscribe(() => {});
    const subscriptions = [];
    for (let user = 0; user < 8; user++) subscriptions.push(await subscribe(user));

    await assert.rejects(subscribe(8), { code: 'busy', message: /8 subscriptions \(callsMax\).*prefix: true/ });
    assert.equal(await store.lock('free', () => 'held'), 'held');
    await store.queue('q').add('job');
    assert.equal(await new Promise((resolve) => void store.queue('q').work(({ value }) => resolve(value))), 'job');

    await subscriptions[0]?.close();
    await subscribe(8);
  });

  test('a lock that waits because watches take all calls causes one warning', async (t) => {
    const { mock } = t.mock.method(process, 'emitWarning', () => {});
    await using store = await connect(servers.endpoints, { callsMax: 4 });
    const watching = new AbortController();
    for (const key of 'abcd') await store.watch({ key, signal: watching.signal }).batches().next();

    const locked = store.lock('free', () => 'held');
    void locked.catch(() => {});
    const warnings = () =>
      mock.calls.filter((call) => String(call.arguments[0]).includes('all 4 calls of this client (callsMax)'));
    await waitUntil(() => warnings().length > 0);
    await assert.rejects(store.kv.get('a'), { code: 'busy' });
    watching.abort();

    assert.equal(await locked, 'held');
    assert.equal(warnings().length, 1);
  });
});
