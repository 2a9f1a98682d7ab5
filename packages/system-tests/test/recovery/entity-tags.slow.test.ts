/** Tests that an ETag of /key does not outlive its store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startCluster } from '../common/support.js';

for (const [store, env] of Object.entries({ 'on disk': {}, 'in memory': { SERVICE_DEBUG: 'true' } })) {
  test(`an ETag does not match after a store ${store} has started empty`, async (t) => {
    const cluster = await startCluster({ size: 1, env });
    t.after(() => cluster.stop());
    const member = await cluster.leader();
    const url = `http://${member.address}/key/banner`;
    const put = (value: string, headers: Record<string, string> = {}): Promise<Response> =>
      fetch(url, { method: 'PUT', body: JSON.stringify({ value }), headers });
    await put('summer');
    const tag = (await fetch(url)).headers.get('etag') ?? '';

    await member.kill();
    member.wipe();
    member.start();
    await member.waitReady();
    await put('winter');

    assert.equal((await fetch(url, { headers: { 'if-none-match': tag } })).status, 200);
    assert.equal((await put('late summer', { 'if-match': tag })).status, 412);
  });
}
