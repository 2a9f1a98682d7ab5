import { open } from 'quorate';

const store = await open({ dir: './data' });
await store.kv.put('accounts/a', '100');

async function transfer(from, to, amount) {
  if (!Number.isSafeInteger(amount) || amount <= 0) {
    throw new Error('the amount must be a positive integer');
  }
  const [source, target] = [from, to].map((key) => store.value(key).json({ initial: 0 }));
  await store.transact(async (tx) => {
    const left = await tx.update(source, (balance) => balance - amount);
    if (left < 0) throw new Error('not enough money'); // drops the update
    await tx.update(target, (balance) => balance + amount);
  });
}

const made = await Promise.allSettled(
  [60, 60].map((amount) => transfer('accounts/a', 'accounts/b', amount)),
);
console.log(made.filter(({ status }) => status === 'fulfilled').length); // => 1
console.log(await store.value('accounts/a').text().get()); // => 40
await store.close();
