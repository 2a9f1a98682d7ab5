import { open } from 'quorate';

const store = await open({ dir: './data' });
const balance = store.value('shop/balance').json({ initial: 1_000 });

// `key` is the request's Idempotency-Key header.
function pay(user, key, body) {
  if (!key) throw new Error('the header Idempotency-Key is missing'); // all such payments would share one id
  const once = { id: `shop/pay/${user}/${key}`, keepMs: 24 * 3_600_000, input: body };
  return store.transact(
    async (tx) => ({ left: await tx.update(balance, (old) => old - body.cents) }),
    { once },
  );
}

console.log(await pay('ada', 'key-1', { cents: 5 })); // => { left: 995 }
console.log(await pay('ada', 'key-1', { cents: 5 })); // => { left: 995 }
await pay('ada', 'key-1', { cents: 500 }).catch((error) => {
  console.log(error.kind, error.code); // => conflict input-differs
});
console.log(await balance.get()); // => 995
await store.close();
