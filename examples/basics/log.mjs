import { open } from 'quorate';

const store = await open({ dir: './data' });

const number = await store.kv.increment('log-length');
await store.kv.put(`log/${String(number).padStart(12, '0')}`, 'started');

for await (const { value } of store.kv.scan({ prefix: 'log/' })) console.log(String(value)); // => started
await store.close();
