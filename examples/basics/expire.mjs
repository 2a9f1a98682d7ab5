import { testStore } from 'quorate/testing';

const store = testStore(); // a test store's clock can skip ahead; use open() or connect()
await store.kv.put('carts/ada', 'tea', { ttlMs: 60_000 });

await store.clock.advance(45_000);
console.log(await store.kv.ttl('carts/ada')); // => 15000
console.log(await store.kv.expire('carts/ada', 60_000)); // => true
console.log(await store.kv.ttl('carts/ada')); // => 60000

await store.clock.advance(61_000);
console.log(await store.kv.expire('carts/ada', 60_000)); // => false
await store.close();
