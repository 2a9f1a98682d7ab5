import express from 'express';
import session from 'express-session';
import { SessionStore } from 'quorate/express-session';
import { getStore } from './store.ts';

// Without a fixed secret, a restart ends all sessions.
const secret = process.env.SESSION_SECRET ?? crypto.randomUUID();
const sessions = new SessionStore(getStore); // the function, not its result

export const app = express();
app.use(session({ store: sessions, secret, resave: false, saveUninitialized: true }));

app.get('/visit', async (_request, response) => {
  const store = await getStore();
  const visits = await store.kv.increment('visits');
  await store.queue('mail').add(visits);
  response.send(`visit v1 ${visits}`);
});
