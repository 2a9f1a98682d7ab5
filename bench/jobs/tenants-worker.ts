/** A worker process of tenants.ts: `tenants-worker.js CHECKOUT ENDPOINT QUEUE`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { JobError } from '@quorate/api';
import { clientOf } from './quorate.js';

/** The time at which a well-behaved tenant has added the job, or the way in which its tenant misbehaves. */
export type TenantJob = number | 'backlog' | 'postpones' | 'fails' | 'crashes';

const [checkout = '', endpoint = '', name = ''] = process.argv.slice(2);
process.once('disconnect', () => process.exit());
const store = await (await clientOf(checkout)).connect(endpoint);
await store.queue<TenantJob>(name, { retryAfterMs: 100 }).work(
  async ({ id, value }) => {
    if (typeof value === 'number') process.send?.([id, Date.now() - value]);
    await sleep(50);
    if (value === 'crashes') process.kill(process.pid, 'SIGKILL');
    if (value === 'fails') throw new Error('the endpoint is down');
    if (value === 'postpones') throw new JobError('too many requests', { postponeMs: 100 });
  },
  { parallel: 4 },
);
