import { open } from 'quorate';
import { z } from 'zod';

const store = await open({ dir: './data' });
// The store holds a string, and a read returns a Date.
const Trial = z.object({ ends: z.string().transform((text) => new Date(text)), seats: z.number() });
const trial = store.value('trials/ada', Trial);

await trial.put({ ends: '2030-01-31', seats: 1 });
const { ends, seats } = await trial.update((old) => ({ ends: old.ends.toISOString(), seats: 2 }));
console.log(ends.getUTCFullYear(), seats); // => 2030 2
await store.close();
