import { op, open, when } from 'quorate';

const store = await open({ dir: './data' });
await store.txn().do(op.put('accounts/a', '100'), op.put('accounts/b', '0')).commit();

async function transfer(from, to, amount) {
  for (;;) {
    const source = await store.kv.get(from);
    if (Number(source.value) < amount) return false;
    const { succeeded } = await store
      .txn()
      .when(when.modRevision(from, '=', source.modRevision))
      .do(op.increment(from, -amount), op.increment(to, amount))
      .commit();
    if (succeeded) return true;
    // Another write has changed the account since the read: read it again.
  }
}

const made = await Promise.all([60, 60].map((amount) => transfer('accounts/a', 'accounts/b', amount)));
console.log(made.filter(Boolean).length); // => 1
console.log(String((await store.kv.get('accounts/a')).value)); // => 40
await store.close();
