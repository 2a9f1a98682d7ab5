/** Tests that close() waits for the adapters' writes that the program has not awaited. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { testStore } from '@quorate/member/test-store';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { Keyv } from 'keyv';
import { RateLimitStore } from '../src/express-rate-limit.js';
import { SessionStore } from '../src/express-session.js';
import { KeyvStore } from '../src/keyv.js';

const keyvOf = (store: Store | (() => Promise<Store>)): Keyv => new Keyv(new KeyvStore(store));

/** Each write, the key that it changes, and whether that key exists afterwards. */
const WRITES: Readonly<Record<string, readonly [(store: Store) => unknown, string, boolean]>> = {
  "Keyv's set()": [(store) => keyvOf(store).set('a', 1), 'keyv/keyv/keyv:a', true],
  "Keyv's set() with a lazy store": [(store) => keyvOf(async () => store).set('b', 1), 'keyv/keyv/keyv:b', true],
  "Keyv's delete()": [(store) => keyvOf(store).delete('c'), 'keyv/keyv/keyv:c', false],
  "Keyv's clear()": [(store) => keyvOf(store).clear(), 'keyv/keyv/keyv:d', false],
  "a session's destroy()": [(store) => new SessionStore(store).destroy('a'), 'sessions/a', false],
  "a limiter's resetKey()": [
    (store) => new RateLimitStore(store, { prefix: 'rate-limit/' }).resetKey('a'),
    'rate-limit/hits/a',
    false,
  ],
};

describe('close() of an idle client', () => {
  let servers: EtcdServers;
  before(async () => {
    servers = await EtcdServers.start({ command: QUORATE_ETCD });
  });
  after(() => servers.stop());

  for (const [name, [write, key, existsAfter]] of Object.entries(WRITES)) {
    test(`waits for ${name}`, async () => {
      await using other = await connect(servers.endpoints);
      if (!existsAfter) await other.kv.put(key, '1');
      const store = await connect(servers.endpoints);

      void write(store);
      await store.close();

      assert.equal((await other.kv.get(key)) !== undefined, existsAfter);
    });
  }
});

test('a store keeps no reference to an adapter whose writes have ended', async () => {
  await using store = testStore();
  const keyv = keyvOf(store);
  await Promise.all([
    keyv.set('a', 1),
    keyv.set('a', 2),
    keyv.set('b', 1),
    new RateLimitStore(store, { prefix: 'rate-limit/' }).resetAll(),
  ]);

  await setImmediate();
  assert.equal(store.flushes.size, 0);
});
