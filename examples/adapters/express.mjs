import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { open } from 'quorate';
import { RateLimitStore } from 'quorate/express-rate-limit';
import { SessionStore } from 'quorate/express-session';

const store = await open({ dir: './data' });
// Set SESSION_SECRET, or a session works only at one process, and only until its restart.
const secret = process.env.SESSION_SECRET || crypto.randomUUID();
const app = express();

app.use(
  rateLimit({
    store: new RateLimitStore(store, { prefix: 'limits/all/' }),
    limit: 2,
    windowMs: 60_000,
  }),
);
app.use(
  session({ store: new SessionStore(store), secret, resave: false, saveUninitialized: false }),
);
app.get('/', (request, response) => {
  request.session.visits = (request.session.visits ?? 0) + 1;
  response.send(`visit ${request.session.visits}`);
});
app.listen(3000);
