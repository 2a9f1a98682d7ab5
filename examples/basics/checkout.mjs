import { op, open } from 'quorate';

const store = await open({ dir: './data' });
await store.kv.put('accounts/a', '100');

async function charge(tx, account, price) {
  if (!Number.isSafeInteger(price) || price <= 0) {
    throw new Error('the price must be a positive integer');
  }
  const left = await tx.update(
    store.value(account).json({ initial: 0 }),
    (balance) => balance - price,
  );
  if (left < 0) throw new Error('not enough money');
  tx.do(op.increment('revenue', price)); // reads nothing, so checkouts do not conflict here
}

function checkout(account, items) {
  return store.transact(async (tx) => {
    await Promise.all(items.map(({ price }) => charge(tx, account, price)));
    for (const { name } of items) tx.do(op.increment(`sold/${name}`));
  });
}

const book = { name: 'book', price: 30 };
await checkout('accounts/a', [book, book]);
console.log(await checkout('accounts/a', [book, book]).catch(String)); // => Error: not enough money
console.log(await store.value('revenue').json().get()); // => 60
await store.close();
