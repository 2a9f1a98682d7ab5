import { open } from 'quorate';

const store = await open({ dir: './data' });

console.log((await store.kv.create('owner', 'ada')).created); // => true
console.log((await store.kv.create('owner', 'bob')).created); // => false

const modRevision = (await store.kv.get('owner'))?.modRevision ?? 0;
console.log((await store.kv.compareAndSet('owner', modRevision, 'bob')).succeeded); // => true
console.log((await store.kv.compareAndSet('owner', modRevision, 'eve')).succeeded); // => false
await store.close();
