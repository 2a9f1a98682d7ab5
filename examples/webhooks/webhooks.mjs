import { createHash, randomUUID } from 'node:crypto';
import { JobError, open } from 'quorate';

const RUNNING_PER_TENANT = 4;
const ATTEMPTS = 30;
const HOUR_MS = 3_600_000;
const HTTP_WITHOUT_LOGIN = /^https?:\/\/[^/@]+\//;
const GONE = new JobError('HTTP 410', { retry: false });

const hash = (...parts) => createHash('sha256').update(JSON.stringify(parts)).digest('hex');

function pauseMsOf(retryAfter) {
  const ms = /^\d+$/.test(retryAfter) ? retryAfter * 1_000 : Date.parse(retryAfter) - Date.now();
  return Number.isNaN(ms) ? 60_000 : Math.min(Math.max(ms, 1_000), HOUR_MS);
}

async function httpPost(url, event, signal, id) {
  if (!URL.canParse(url) || !HTTP_WITHOUT_LOGIN.test(new URL(url).href)) {
    throw new JobError('the URL is not HTTP, or contains a login', { retry: false });
  }
  const { ok, status, headers, body } = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'webhook-id': id },
    body: JSON.stringify(event),
    redirect: 'manual',
    signal,
  });
  await body?.cancel();
  if (status === 410) throw GONE;
  if (status === 429) {
    throw new JobError('HTTP 429', { postponeMs: pauseMsOf(headers.get('retry-after')) });
  }
  if (!ok) throw new JobError(`HTTP ${status}`, { retry: ![400, 413, 422].includes(status) });
}

/** @param {import('quorate').Store} store */
export function webhooksOf(store) {
  const queue = store.queue('webhooks', {
    timeoutMs: 10_000,
    attempts: ATTEMPTS,
    retryAfterMaxMs: HOUR_MS,
    keepFailedMs: 7 * 24 * HOUR_MS,
  });
  const loads = new Map(); // the tenants that have jobs running in this process

  /** @param {string} eventId */
  async function send(tenant, url, event, eventId = randomUUID()) {
    if (typeof eventId !== 'string' || !eventId) throw new Error('the event id must be text');
    const group = hash(tenant, url); // a URL may be too long for a group
    return await queue.add({ tenant, url, event }, { group, id: hash(group, eventId) });
  }

  async function withinCap(tenant, work) {
    const load = loads.get(tenant) ?? { running: 0 };
    if (load.running >= RUNNING_PER_TENANT) {
      // The pause is short while the tenant's jobs keep starting, and grows while they hang.
      const pauseMs = Math.min(1_000 + 2 * (store.clock.nowMs() - load.lastStartMs), 20_000);
      const postponeMs = Math.round(pauseMs * (0.5 + store.random()));
      throw new JobError(`${tenant} is at its cap`, { postponeMs });
    }
    load.running += 1;
    load.lastStartMs = store.clock.nowMs();
    loads.set(tenant, load);
    await work().finally(() => {
      load.running -= 1;
      if (load.running === 0) loads.delete(tenant);
    });
  }

  function deliver(post = httpPost) {
    const handle = (job, { signal }) =>
      withinCap(job.value.tenant, async () => {
        if (await store.kv.get(`webhooks/disabled/${job.group}`, { signal })) {
          throw new JobError('the endpoint is disabled', { retry: false });
        }
        await post(job.value.url, job.value.event, signal, job.id);
      });
    return queue.work(handle, { parallel: 32, onFailure: disableIfGone });
  }

  async function disableIfGone(error, job) {
    if (error === GONE || job.attempt >= ATTEMPTS) {
      await store.kv.put(`webhooks/disabled/${job.group}`, job.value.url);
    }
  }

  async function redeliver(tenant, url) {
    const group = hash(tenant, url);
    await store.kv.delete(`webhooks/disabled/${group}`);
    for (const { id } of await queue.failed({ group })) await queue.retry(id);
  }

  return { queue, send, deliver, redeliver };
}

const store = await open({ dir: './data' });
const webhooks = webhooksOf(store);
const working = webhooks.deliver(async (url, event) => console.log(event)); // => order.paid

const { id } = await webhooks.send('acme', 'https://acme.example/hooks', 'order.paid');
await webhooks.queue.finished(id);
await Promise.all([store.close(), working]);
