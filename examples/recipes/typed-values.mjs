import { open } from 'quorate';
import { z } from 'zod';

const store = await open({ dir: './data' });
const Settings = z.object({ theme: z.enum(['light', 'dark']), uploadsMax: z.number().default(10) });
const settings = store.value('config/app', Settings);

// @ts-expect-error TypeScript refuses this value too.
await settings.put({ theme: 'pink' }).catch((error) => console.log(error.kind)); // => invalid
await settings.put({ theme: 'light' });
await settings.update((old) => ({ ...old, theme: 'dark' }));
console.log(await settings.get()); // => { theme: 'dark', uploadsMax: 10 }

for await (const current of settings.follow()) {
  console.log(current?.theme); // => dark
  break;
}
await store.close();
