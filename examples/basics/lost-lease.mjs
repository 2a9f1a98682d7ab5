import { once } from 'node:events';
import { testStore } from 'quorate/testing';

const store = testStore(); // a test store can play a long pause; use open() or connect()

async function stayRegistered(key, address) {
  const deadlineMs = Infinity; // wait out an outage
  for (;;) {
    const lease = await store.leases.grant({ ttlMs: 10_000, deadlineMs });
    const lost = once(lease.signal, 'abort');
    await store.kv.put(key, address, { lease: lease.id, deadlineMs }).catch((error) => {
      if (!lease.signal.aborted) throw error;
    });
    console.log('registered');
    await lost;
  }
}

stayRegistered('workers/1', '10.0.0.7:8080').catch(console.error);
await store.clock.advance(1_000); // => registered

store.pause();
await store.clock.advance(20_000); // the lease expires, and the key is deleted
store.resume();
await store.clock.advance(1_000); // => registered
await store.close();
