import { open } from 'quorate';

const store = await open({ dir: './data' });
await store.kv.put('accounts/a', '100');

function transfer(from, to, amount) {
  return store.transact(async (tx) => {
    const [source, target] = (await tx.getMany([from, to])).map((entry) => Number(entry?.value ?? 0));
    if (source < amount) return false;
    tx.put(from, String(source - amount));
    tx.put(to, String(target + amount));
    return true;
  });
}

const made = await Promise.all([60, 60].map((amount) => transfer('accounts/a', 'accounts/b', amount)));
console.log(made.filter(Boolean).length); // => 1
console.log(await store.value('accounts/a').text().get()); // => 40
await store.close();
