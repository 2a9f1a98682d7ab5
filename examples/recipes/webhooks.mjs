import { JobError, open } from 'quorate';

/** @typedef {{ tenant: string, url: string, event: string, addedAt: number }} Webhook */

const RUNNING_PER_TENANT = 4;

/** @param {import('quorate').AnyStore} store */
export function webhooksOf(store) {
  /** @type {import('quorate').Queue<Webhook>} */
  const queue = store.queue('webhooks', {
    timeoutMs: 10_000,
    attempts: 10,
    retryAfterMaxMs: 3_600_000,
  });
  const running = new Map(); // for each tenant, the number of its jobs that run in this process

  function send(tenant, url, event) {
    return queue.add(
      { tenant, url, event, addedAt: store.clock.dateMs() },
      { group: `${tenant} ${url}` },
    );
  }

  function deliver(post) {
    return queue.work(
      async ({ value: { tenant, url, event, addedAt } }, { signal }) => {
        const count = running.get(tenant) ?? 0;
        if (count >= RUNNING_PER_TENANT) {
          // The job waits about as long as it has waited so far, so its pauses double.
          const pauseMs = Math.min(Math.max(store.clock.dateMs() - addedAt, 1_000), 300_000);
          throw new JobError(`${tenant} is at its limit`, {
            postponeMs: Math.round(pauseMs * (0.5 + store.random())),
          });
        }
        running.set(tenant, count + 1);
        try {
          await post(url, event, signal);
        } finally {
          running.set(tenant, running.get(tenant) - 1);
        }
      },
      { parallel: 32 },
    );
  }

  return { queue, send, deliver };
}

const store = await open({ dir: './data' });
const webhooks = webhooksOf(store);
const posted = [];
const working = webhooks.deliver(async (url, event) => posted.push(event));

await webhooks.send('acme', 'https://acme.example/hooks', 'order.created');
const { id } = await webhooks.send('acme', 'https://acme.example/hooks', 'order.paid');

await webhooks.queue.finished(id);
console.log(posted.join(', ')); // => order.created, order.paid
await Promise.all([store.close(), working]);
