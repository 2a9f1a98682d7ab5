import { open } from 'quorate';
import { z } from 'zod';

const store = await open({ dir: './data' });
const mails = store.queue<{ orderId: string }>('mails');

const Order = z.object({ customer: z.string().min(1), payment: z.string().min(1) });
type Order = z.infer<typeof Order>;

const lastNumber = store.value('last-order', z.number(), { initial: 0 });
const order = (id: string) => store.value(`orders/${id}`, Order);
// The unique index.
const byPayment = (payment: string) => `by-payment/${payment}`;
// The secondary index.
const byCustomer = (customer: string) => `by-customer/${encodeURIComponent(customer)}/`;

function place(fields: Order): Promise<string> {
  return store.transact(async (tx) => {
    if (await tx.get(byPayment(fields.payment))) throw new Error('this payment has an order');
    const number = await tx.update(lastNumber, (last) => last + 1);
    const id = String(number).padStart(8, '0'); // keys sort as text
    tx.put(order(id), fields);
    tx.put(byPayment(fields.payment), id);
    tx.put(byCustomer(fields.customer) + id, id);
    tx.do(await mails.prepare({ orderId: id }));
    return id;
  });
}

// The index and the orders are read at one revision, so they agree.
function newest(customer: string, after?: string) {
  return store.transact(async (tx) => {
    const { keyValues, more } = await tx.range({
      prefix: byCustomer(customer),
      descending: true,
      limit: 2,
      after,
    });
    const orders = await tx.getMany(keyValues.map(({ value }) => order(String(value))));
    return { orders, next: more ? keyValues.at(-1)?.key.toString() : undefined };
  });
}

for (const payment of ['p1', 'p2', 'p3']) await place({ customer: 'ada', payment });
const refused = await place({ customer: 'bob', payment: 'p2' }).catch(String);
console.log(refused); // => Error: this payment has an order

const first = await newest('ada');
console.log(first.orders.map((one) => one?.payment)); // => [ 'p3', 'p2' ]
const second = await newest('ada', first.next);
console.log(second.orders.length, second.next); // => 1 undefined
await store.close();
