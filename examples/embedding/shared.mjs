import { open } from 'quorate';

// This program opens the directory twice. Usually each store is in its own process.
const first = await open({ dir: './data', shared: true });
const second = await open({ dir: './data', shared: true });
console.log(first.isHost, second.isHost); // => true false

const lock = await second.lock('report');
await first.kv.increment('visits');
await first.close();

// The call waits until the second store has taken over. Its lock is still valid.
console.log(await second.kv.increment('visits', { fence: lock })); // => 2
await second.close();
