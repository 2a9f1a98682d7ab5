/** Calls and commands of several requests wait for a member's rate limit. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { connect } from '@quorate/client';
import { connect as connectInBrowser } from '@quorate/client/browser';
import { RequestLimits } from '@quorate/server/internal';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

const KEYS = Array.from({ length: 200 }, (_, at) => `shop/${at}`);

/** Starts a member that refuses every other request, beginning with the first. Returns its address. */
async function limited(t: TestContext, waitMs = 1): Promise<string> {
  let requests = 0;
  const refuseFor = (): number | undefined => (requests++ % 2 === 0 ? waitMs : undefined);
  const { address, member } = await runEtcd(t, {
    limits: (callers) =>
      Object.assign(new RequestLimits(callers, { perUser: undefined, perAddress: 1 }), { refuseFor }),
  });
  for (const key of KEYS) await member.kv.put(key, 'x');
  return address;
}

describe('rate limits', { concurrency: true }, () => {
  for (const [place, open] of [
    ['Node.js', connect],
    ['a browser', connectInBrowser],
  ] as const) {
    test(`getMany() and increment() succeed in ${place} despite a rate limit`, async (t) => {
      const store = await open({ endpoints: [await limited(t)], callTimeoutMs: 60_000 });
      t.after(() => store.close());
      assert.equal((await store.kv.getMany(KEYS)).filter(Boolean).length, KEYS.length);
      assert.equal(await store.kv.increment('count'), 1);
    });
  }

  test('a snapshot download starts despite a rate limit', async (t) => {
    const store = await connect(await limited(t));
    t.after(() => store.close());
    assert.equal((await store.client.maintenance.snapshot().next()).done, false);
  });

  test('a rate-limited call fails immediately if the retry delay would exceed its deadline', async (t) => {
    const endpoints = [await limited(t, 3_600_000)];
    await assert.rejects(connect({ endpoints, callTimeoutMs: 600_000 }), { code: 'busy', outcome: 'rejected' });
  });

  for (const [line, output] of [
    ['export shop/', /shop\/99/],
    ['ls shop/', /shop\/99/],
    ['member list', /ID/],
  ] as const) {
    test(`"quorate ${line}" succeeds despite a rate limit`, async (t) => {
      const { code, out, err } = await quorate([...line.split(' '), '-e', await limited(t)]);
      assert.equal(code, 0, err);
      assert.match(out, output);
    });
  }
});
