/** The stores below the adapters. Each test gets empty ones. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { open } from '@quorate/member';
import { TestStore } from '@quorate/member/test-store';
import { EtcdServers, skipWithoutEtcd, userWorld } from '@quorate/testkit';

/**
 * Returns a store whose user may read and write only the keys that begin with `prefix`, and whose clock the test
 * advances.
 */
export function storeForUser(t: TestContext, prefix: string): TestStore {
  const store = new TestStore(userWorld([{ key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` }]), {});
  t.after(() => store.close());
  return store;
}

/** Runs a test with an embedded member, and with a client of etcd. */
export function testAtBoth(name: string, run: (store: Store, t: TestContext) => Promise<void>): void {
  test(`${name}, embedded`, async (t) => {
    const dir = mkdtempSync(path.join(tmpdir(), 'quorate-adapter-'));
    t.after(() => rmSync(dir, { recursive: true, force: true }));
    const store = await open({ dir });
    try {
      await run(store, t);
    } finally {
      await store.close();
    }
  });
  test(`${name}, on etcd`, { skip: skipWithoutEtcd() }, async (t) => {
    const servers = await EtcdServers.start({ command: ['etcd'] });
    t.after(() => servers.stop());
    const store = await connect(servers.endpoints);
    try {
      await run(store, t);
    } finally {
      await store.close();
    }
  });
}
