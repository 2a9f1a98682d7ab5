import { open } from 'quorate';

const store = await open({ dir: './data' });

await store.kv.put('greeting', 'hello');
const { value, version } = await store.kv.get('greeting');
console.log(`${value}, version ${version}`); // => hello, version 1
await store.close();
