import { open } from 'quorate';

const store = await open({ dir: './data' });
const flags = await store.cache({ prefix: 'flags/' });

await store.kv.put('flags/new-search', 'on'); // or in a shell: quorate put flags/new-search on
await flags.current(); // needed only where a change must be seen at once
console.log(String(flags.get('new-search'))); // => on
await store.close();
