import { open } from 'quorate';

const store = await open({ dir: './data' });

await store.kv.put('greeting', 'hello');
const entry = await store.kv.get('greeting');
console.log(`${String(entry?.value)}, version ${entry?.version}`); // => hello, version 1
await store.close();
