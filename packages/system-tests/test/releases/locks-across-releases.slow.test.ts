/** Tests that processes and members of release 0.3.0 share locks and semaphores with those of this release. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect, type Lock } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

const programs = new Programs();
after(() => programs.remove());

for (const release of ['0.3.0', 'present'] as const) {
  test(`old and new clients acquire a lock in arrival order on a member running ${release === 'present' ? 'the current release' : `release ${release}`}`, async (t) => {
    const cluster = await programs.cluster([release]);
    const stores: Awaited<ReturnType<typeof connect>>[] = [];
    t.after(async () => {
      await Promise.all(stores.map((store) => store.close()));
      await cluster.stop();
    });
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
    const endpoints = cluster.members.map(({ address }) => address);
    const old = await (await programs.connectOf('0.3.0'))(endpoints);
    const present = await connect(endpoints);
    stores.push(old, present);
    // The second round with each count reuses the leases, and so the keys, of the first.
    for (const count of [1, 1, 3, 3]) {
      const name = `shared-${count}`;
      const holds: Lock[] = [];
      const arrivals = [old, present, present, old, old, present, old, present];
      for (const [at, store] of arrivals.entries()) {
        void (count === 1 ? store.lock(name) : store.semaphore(name, { count })).then((hold) => (holds[at] = hold));
        await waitUntil(async () => (await present.kv.range({ prefix: `${name}/` })).count > at, 'a process arrives');
      }
      for (const at of arrivals.keys()) {
        const admitted = Math.min(at + count, arrivals.length);
        await waitUntil(() => Object.keys(holds).length >= admitted, 'the next process holds');
        const hold = holds[at] ?? assert.fail('a later process came first');
        await arrivals[at]?.kv.put('fenced', '', { fence: hold });
        assert.equal(holds.length, admitted);
        await hold.release();
      }
    }
  });
}
