import { randomUUID } from 'node:crypto';
import express from 'express';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const sessionOf = (id) => store.value(`sessions/${id}`).json();
const app = express();

app.post('/login', async (request, response) => {
  const id = randomUUID();
  await sessionOf(id).put({ user: 'ada' }, { ttlMs: 30 * 60_000 });
  response.cookie('session', id, { httpOnly: true, sameSite: 'lax', secure: request.secure });
  response.send('welcome');
});
app.get('/me', async (request, response) => {
  const [, id] = /(?:^|; )session=([\w-]+)/.exec(request.headers.cookie ?? '') ?? [];
  const session = id && (await sessionOf(id).get());
  if (session) response.json(session);
  else response.sendStatus(401);
});
app.listen(3000);
