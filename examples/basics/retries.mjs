import { open } from 'quorate';

const store = await open({ dir: './data' });

const charge = (requestId, cents) => store.kv.increment('charged', { by: cents, once: requestId });

console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-8', 250)); // => 500
await store.close();
