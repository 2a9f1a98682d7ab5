import { createHash, randomUUID } from 'node:crypto';
import { JobError, open } from 'quorate';

const RUNNING_PER_TENANT = 4;
const ATTEMPTS = 30;
const HOUR_MS = 3_600_000;
const HTTP_WITHOUT_LOGIN = /^https?:\/\/[^/@]+\//;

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
  if (status === 429) {
    throw new JobError('HTTP 429', { postponeMs: pauseMsOf(headers.get('retry-after')) });
  }
  if (!ok) throw new JobError(`HTTP ${status}`, { retry: ![400, 410, 413, 422].includes(status) });
}

/** @param {import('quorate').Store} store */
export function webhooksOf(store) {
  const queue = store.queue('webhooks', {
    attempts: ATTEMPTS,
    retryAfterMaxMs: HOUR_MS,
    keepFailedMs: 7 * 24 * HOUR_MS,
  });
  // One job for each attempt of a webhook, in the group of its tenant.
  const requests = store.queue('webhooks/requests', {
    timeoutMs: 10_000,
    attempts: 1,
    rememberMs: 0,
    keepDoneMs: HOUR_MS,
    keepFailedMs: HOUR_MS,
  });

  /** @param {string} eventId */
  async function send(tenant, url, event, eventId = randomUUID()) {
    if (typeof eventId !== 'string' || !eventId) throw new Error('the event id must be text');
    const group = hash(tenant, url); // a URL may be too long for a group
    return await queue.add({ tenant, url, event }, { group, id: hash(group, eventId) });
  }

  async function attempt(job, { signal }) {
    const { id, value, group } = job;
    if (await store.kv.get(`webhooks/disabled/${group}`, { signal })) {
      throw new JobError('the endpoint is disabled', { retry: false });
    }
    // The request exists already if this webhook's previous worker has stopped or died.
    if (!(await requests.get(id))) await requests.add(null, { id, group: value.tenant });
    const request = await requests.finished(id, { signal });
    await requests.remove(id);

    if (request?.state !== 'done') throw new Error(request?.error ?? 'the request has no result');
    const refusal = /** @type {{ message: string, options: object } | null} */ (request.result);
    if (refusal) throw new JobError(refusal.message, refusal.options);
  }

  async function deliver(post = httpPost) {
    const request = async ({ id }, { signal }) => {
      const webhook = await queue.get(id);
      if (!webhook) throw new Error('the webhook was removed');
      const { url, event } = /** @type {{ url: string, event: unknown }} */ (webhook.value);
      try {
        await post(url, event, signal, id);
        return null;
      } catch (error) {
        if (!(error instanceof JobError)) throw error;
        // The webhook waits or fails, and not the request, which would keep its tenant's place.
        const { message, retry, retryAfterMs, postponeMs } = error;
        return { message, options: { retry, retryAfterMs, postponeMs } };
      }
    };
    await requests.setGroupParallel(RUNNING_PER_TENANT);
    await Promise.all([
      requests.work(request, { parallel: 32, graceMs: 10_000, onFailure() {} }),
      queue.work(attempt, { parallel: 10_000, onFailure: disableIfGone }), // these only wait
    ]);
  }

  async function disableIfGone(error, job) {
    if (error.message === 'HTTP 410' || job.attempt >= ATTEMPTS) {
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
