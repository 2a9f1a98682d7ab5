import { op, open, StoreError, when } from 'quorate';

const store = await open({ dir: './data' });
await store.kv.put('seats', '2');

async function buy(orderId, buyer) {
  const order = `orders/${orderId}`;
  try {
    await store
      .txn()
      .when(when.absent(order)) // a repeated request takes no second seat
      .do(op.increment('seats', -1, { min: 0 }), op.put(order, buyer))
      .commit();
    return 'sold';
  } catch (error) {
    if (error instanceof StoreError && error.code === 'out-of-bounds') return `no ${error.key}`;
    throw error;
  }
}

console.log(await buy('1', 'ada'), await buy('1', 'ada')); // => sold sold
console.log(await buy('2', 'bob'), await buy('3', 'eve')); // => sold no seats
await store.close();
