import { EventEmitter, once } from 'node:events';
import { op, open } from 'quorate';

const store = await open({ dir: './data' });
const orders = store.channel('orders').text();

// Each process passes the messages on to its own code.
const local = new EventEmitter().on('order', console.log);
const subscription = await orders.subscribe((text) => local.emit('order', text), {
  onGap: () => console.log('messages were missed: read the orders again'),
});

await Promise.all([once(local, 'order'), orders.publish('7 is new')]); // => 7 is new

// This message is published only if the put commits.
const payment = store.txn().do(op.put('orders/7', 'paid'), await orders.prepare('7 is paid'));
await Promise.all([once(local, 'order'), payment.commit()]); // => 7 is paid

await subscription.close();
await store.close();
