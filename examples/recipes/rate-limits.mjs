import express from 'express';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const app = express(); // behind a proxy, set 'trust proxy', or all callers share one address

app.use(async (request, response, next) => {
  const { allowed, retryAfterMs } = await store.rateLimit(`calls/${request.ip}`, {
    count: 2,
    perMs: 60_000,
    algorithm: 'token-bucket',
  });
  if (allowed) next();
  else response.set('Retry-After', String(Math.ceil(retryAfterMs / 1_000))).sendStatus(429);
});
app.get('/', async (request, response) => {
  response.send(`visit ${await store.kv.increment('visits')}`);
});
app.listen(3000);
