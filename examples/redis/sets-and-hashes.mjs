import { open } from 'quorate';

const store = await open({ dir: './data' });

for (const name of ['bob', 'ada', 'bob']) await store.kv.put(`online/${name}`, name); // SADD
console.log((await store.kv.get('online/ada')) !== undefined); // => true
const { count, keyValues } = await store.kv.range({ prefix: 'online/' }); // SCARD, SMEMBERS
console.log(count, keyValues.map(({ value }) => String(value)).join()); // => 2 ada,bob

await store.kv.merge('users/7', { name: 'Ada', city: 'Oslo' }); // HSET
await store.kv.merge('users/7', { city: null }); // HDEL
console.log(await store.value('users/7').json().get()); // => { name: 'Ada' }
await store.close();
