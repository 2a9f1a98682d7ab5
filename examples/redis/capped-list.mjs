import { open } from 'quorate';
import { z } from 'zod';

const store = await open({ dir: './data' });
const recent = store.value('recent/ada', z.array(z.string()), { initial: [] });

for (const page of ['boots', 'hats', 'socks', 'belts']) {
  await recent.update((pages) => [page, ...pages].slice(0, 3));
}
console.log(await recent.get()); // => [ 'belts', 'socks', 'hats' ]
await store.close();
