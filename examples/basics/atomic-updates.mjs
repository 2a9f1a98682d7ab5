import { open } from 'quorate';

const store = await open({ dir: './data' });

console.log(await store.kv.increment('visits', { by: 5 })); // => 5
console.log(String(await store.kv.append('orders/7/steps', 'paid;'))); // => paid;

await store.kv.put('users/7', JSON.stringify({ name: 'Ada', phone: '555' }));
const merged = await store.kv.merge('users/7', { city: 'Oslo', phone: null });
console.log(merged); // => { name: 'Ada', city: 'Oslo' }
await store.close();
