import { open } from 'quorate';
import { z } from 'zod';

const store = await open({ dir: './data' });
const Mail = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('welcome'), name: z.string() }),
  z.object({ kind: z.literal('receipt'), cents: z.number() }),
]);
const mails = store.queue('mail', { schema: Mail, keepDoneMs: 60_000 });

const working = mails.work(({ value }) => {
  if (value.kind === 'welcome') return `Welcome, ${value.name}`;
  return `You have paid ${value.cents} cents`;
});

const { id } = await mails.add({ kind: 'receipt', cents: 500 });
console.log((await mails.finished(id))?.result); // => You have paid 500 cents
await Promise.all([store.close(), working]);
