import { open } from 'quorate';

const store = await open({ dir: './data' });

// The store object renews the lease. If this process dies, both keys expire within about 10 s.
const lease = await store.leases.grant({ ttlMs: 10_000 });
await store.kv.put('workers/1/address', '10.0.0.7:8080', { lease: lease.id });
await store.kv.put('workers/1/state', 'ready', { lease: lease.id });
console.log((await lease.timeToLive({ keys: true })).keys.length); // => 2

await lease.revoke();
console.log((await store.kv.range({ prefix: 'workers/' })).count); // => 0
await store.close();
