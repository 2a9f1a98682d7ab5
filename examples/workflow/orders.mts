import { open, type Store } from 'quorate';
import { type Call, Refusal, workflowOf } from './workflow.mts';

type Order = { item: string; cents: number };
type Events = { approval: 'approved' | 'rejected' };
type Services = Record<'charge' | 'ship', (order: Order, call: Call) => Promise<unknown>> &
  Record<'refund' | 'recall', (call: Call & { stepKey: string }) => Promise<unknown>>;

export function ordersOf(store: Store, { charge, refund, ship, recall }: Services) {
  return workflowOf<Order, Events>(
    store,
    'orders',
    async (order, { step, waitFor }) => {
      await step('pay', (call) => charge(order, call), { undo: refund, timeoutMs: 60_000 });
      const approval = await waitFor('approval', 3 * 86_400_000);
      if (approval !== 'approved') throw new Refusal(approval ?? 'expired');
      await step('ship', (call) => ship(order, call), { undo: recall, timeoutMs: 60_000 });
    },
    { attempts: 150, retryAfterMaxMs: 600_000 }, // about a day
  );
}

const store = await open({ dir: './data' });
const orders = ordersOf(store, {
  charge: async ({ cents }) => console.log(`charged ${cents}`), // => charged 1200
  refund: async ({ stepKey }) => console.log(`refunded ${stepKey}`),
  ship: async ({ item }) => console.log(`shipped ${item}`), // => shipped tea
  recall: async ({ stepKey }) => console.log(`recalled ${stepKey}`),
});
const working = orders.work();
await orders.start('order-7', { item: 'tea', cents: 1_200 });
await orders.send('order-7', 'approval', 'approved');
for await (const run of orders.recordOf('order-7').follow()) {
  if (run?.status.state !== 'open') break;
}
await Promise.all([store.close(), working]);
