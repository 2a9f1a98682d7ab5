import { open } from 'quorate';

const APPROVAL_MS = 3 * 86_400_000;

/** A service throws this if it has done nothing, and never will. Any other error is retried. */
export class Refusal extends Error {}

/** @param {import('quorate').Store} store */
export function ordersOf(store, services) {
  const retries = { attempts: 1_000, retryAfterMaxMs: 3_600_000, timeoutMs: 60_000 };
  const queue = store.queue('workflow/queue', retries);
  /** @returns {import('quorate').Value<any, any>} */
  const recordOf = (id) => store.value(`workflow/orders/${id}`).json();
  const wake = (id) => queue.prepare({ id }, { group: id }); // one job at a time advances an order

  const place = (id, cents) =>
    store.transact(async (tx) => {
      if (await tx.get(recordOf(id))) return;
      tx.put(recordOf(id), { cents, state: 'open', steps: {}, events: {} });
      tx.do(await wake(id));
    });

  /** The first value of an event counts, and is returned. */
  const send = (id, name, value) =>
    store.transact(async (tx) => {
      const order = await tx.get(recordOf(id));
      if (order === undefined) throw new Error(`there is no order ${id}`);
      if (name in order.events) return order.events[name];
      tx.put(recordOf(id), { ...order, events: { ...order.events, [name]: value } });
      tx.do(await wake(id));
      return value;
    });

  /** Runs an order's program from its start. Returns its state, or 'open' if it must wait. */
  async function advance(id, cents, job, signal) {
    const record = recordOf(id);
    const undos = [];
    const keep = (name, step) =>
      record.update((old) => ({ ...old, steps: { ...old.steps, [name]: step } }), { fence: job });

    // A step that has begun may have had its effect, so even a cancelled order finishes it.
    async function step(name, work, undo, isUndo = false) {
      const { steps, events } = await record.get();
      let kept = steps[name];
      if (!isUndo && events.cancel && kept === undefined) throw new Refusal('cancelled');
      if (!kept?.isDone) {
        await keep(name, {});
        kept = await (async () => work({ key: `${id}/${name}`, signal }))().then(
          (result) => ({ isDone: true, result }),
          (error) => {
            if (!(error instanceof Refusal)) throw error;
            return { isDone: true, refusal: error.message };
          },
        );
        await keep(name, kept);
      }
      if (kept.refusal !== undefined) throw new Refusal(kept.refusal);
      const revert = (call) => undo.call(services, kept.result, call);
      if (undo) undos.unshift(() => step(`undo ${name}`, revert, undefined, true));
      return kept.result;
    }

    /** Returns undefined until the event has come, and 'expired' if it has not come in time. */
    const waitFor = (name, delayMs) =>
      store.transact(
        async (tx) => {
          const order = await tx.get(record);
          if (order.events.cancel && !(name in order.events)) throw new Refusal('cancelled');
          if (name in order.events || name in order.steps) return order.events[name];
          tx.put(record, { ...order, steps: { ...order.steps, [name]: {} } });
          tx.do(await queue.prepare({ id, expires: name }, { delayMs }));
          return undefined;
        },
        { fence: job },
      );

    try {
      await step('pay', (call) => services.charge(cents, call), services.refund);
      const approval = await waitFor('approval', APPROVAL_MS);
      if (approval === undefined) return 'open';
      if (approval !== 'approved') throw new Refusal(approval);
      await step('ship', (call) => services.ship(id, call), services.recall);
      if ((await record.get()).events.cancel) throw new Refusal('cancelled');
      return 'shipped';
    } catch (error) {
      if (error instanceof Refusal) for (const undo of undos) await undo();
      throw error;
    }
  }

  /** @param {import('quorate').Job<any>} job */
  async function handle(job, { signal }) {
    const { id, expires } = job.value;
    if (expires) await send(id, expires, 'expired');
    const order = await recordOf(id).get();
    if (expires || (order.state !== 'open' && order.state !== 'shipped')) return;
    const state = await advance(id, order.cents, job, signal).catch((error) =>
      error instanceof Refusal ? error.message : Promise.reject(error),
    );
    await recordOf(id).update((old) => ({ ...old, state }), { fence: job });
  }

  const approve = (id) => send(id, 'approval', 'approved');
  const work = (options) => queue.work(handle, { parallel: 8, ...options });
  return { place, approve, cancel: (id) => send(id, 'cancel', true), recordOf, work };
}

const store = await open({ dir: './data' });
const orders = ordersOf(store, {
  charge: async (cents) => console.log(`charged ${cents}`), // => charged 1200
  refund: async () => console.log('refunded'),
  ship: async (id) => console.log(`shipped ${id}`), // => shipped order-7
});
const working = orders.work();
await orders.place('order-7', 1_200);
await orders.approve('order-7');
for await (const order of orders.recordOf('order-7').follow()) if (order.state !== 'open') break;
await Promise.all([store.close(), working]);
