/**
 * Members with default settings whose syncs take twice the election timeout. With NIGHTLY=true the slowness lasts a
 * minute.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connect } from '@quorate/client';
import { ProcessCluster, SlowSyncs, withoutSlowSyncs } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { shortLivedCommand, statusOf } from '../common/support.js';

const SYNC_MS = 1_100;
/** Even the short run outlasts the lease of a lock. */
const SLOW_MS = process.env['NIGHTLY'] === 'true' ? 60_000 : 16_000;
const ELECTION_MS_MAX = 180_000;

describe('slow disks (1.1 s per sync)', { skip: withoutSlowSyncs(), concurrency: true }, () => {
  for (const size of [1, 3]) {
    it(`a ${size}-member cluster serves every request without losing its leader or any lock`, async (t) => {
      const syncs = new SlowSyncs();
      const cluster = await ProcessCluster.start({ size, command: () => syncs.wrap(shortLivedCommand()) });
      t.after(() => Promise.all(cluster.members.map((member) => member.kill())).then(() => cluster.stop()));
      const store = await connect(cluster.addresses());
      const lock = await store.lock('held');
      const leader = await cluster.leader();
      const { term } = await statusOf(leader);
      try {
        syncs.set(SYNC_MS);
        let writes = 0;
        for (const endMs = performance.now() + SLOW_MS; performance.now() < endMs; writes += 1) {
          await store.kv.put('count', String(writes));
        }
        t.diagnostic(`${writes} writes in ${SLOW_MS} ms`);
        assert.ok(writes <= SLOW_MS / SYNC_MS + 1, 'the syncs were not slow');
        assert.equal(lock.signal.aborted, false);
        await leader.waitLog(/the disk is slow.*syncMs\D+\d{4}/);
        const { out } = await quorate(['status'], { QUORATE_ENDPOINTS: leader.address });
        assert.match(out, new RegExp(`the disk of ${leader.name} is slow: a sync takes \\d{4} ms`));
        assert.equal((await statusOf(await cluster.leader())).term, term);
      } finally {
        await store.close();
      }
      if (size === 1) return;

      await leader.kill('SIGKILL');
      const killedMs = performance.now();
      const writes = async (): Promise<boolean> => {
        const successor = await cluster.leader(ELECTION_MS_MAX);
        const result = await successor.call({ method: 'PUT', path: '/key/a', body: { value: 'b' } });
        return result.kind === 'answer' && result.status < 300;
      };
      await cluster.waitFor(writes, 'a new leader takes a write', ELECTION_MS_MAX);
      t.diagnostic(`the first write ended ${Math.round(performance.now() - killedMs)} ms after the kill`);
    });
  }
});
