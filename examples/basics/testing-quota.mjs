import { testStore } from 'quorate/testing';

const store = testStore({ quotaBytes: 100_000 });
const upload = (name) => store.kv.put(`uploads/${name}`, 'x'.repeat(60_000));

await upload('first');
await upload('second').catch((error) => console.log(error.kind)); // => no-space

await store.kv.delete('uploads/first');
console.log((await upload('second')).created); // => true
await store.close();
