import express from 'express';
import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });
const app = express().use(express.json());

app.post('/deposits', async (request, response) => {
  const user = 'ada'; // from your login
  const key = request.get('Idempotency-Key');
  const cents = request.body?.cents;
  // Requests without a key would all share one id.
  if (!key || !Number.isSafeInteger(cents) || cents <= 0) {
    response.sendStatus(400);
    return;
  }

  const account = store.value(`shop/accounts/${user}`).json({ initial: 0 });
  const deposit = async (tx) => ({ balance: await tx.update(account, (old) => old + cents) });
  const id = `shop/deposits/${encodeURIComponent(user)}/${key}`;
  const once = { id, keepMs: 24 * 3_600_000, input: request.body };
  try {
    response.json(await store.transact(deposit, { once })); // a repetition gets the stored result
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'input-differs') throw error;
    response.sendStatus(422);
  }
});
app.listen(3000);
