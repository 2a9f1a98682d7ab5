import express from 'express';
import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });
const app = express();

// A read needs a quorum, so it shows whether the store can serve. Any key that you may read will do.
app.get('/ready', async (_request, response) => {
  await store.kv.get('ready', { deadlineMs: 1_000 });
  response.send('ready');
});
app.post('/seats', async (_request, response) => {
  response.json({ seat: await store.kv.increment('seats', { max: 1 }) });
});

const STATUS = { conflict: 409, unavailable: 503, 'outcome-unknown': 504, 'no-space': 507 };
app.use((error, _request, response, next) => {
  const status = error instanceof StoreError && STATUS[error.kind];
  if (!status || response.headersSent) {
    next(error);
    return;
  }
  if (status >= 500) console.error(error);
  response.status(status).json({ error: error.kind }); // the message may name your keys
});
app.listen(3000);
