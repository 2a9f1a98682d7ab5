import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { open } from 'quorate';
import { RateLimitStore } from 'quorate/express-rate-limit';
import { SessionStore } from 'quorate/express-session';

const store = await open({ dir: './data', shared: true });
const app = express();

app.use(rateLimit({ store: new RateLimitStore(store, { prefix: 'limits/all/' }), limit: 24, windowMs: 3_600_000 }));
app.use(session({ store: new SessionStore(store), secret: 'for this test', resave: false, saveUninitialized: false }));
app.get('/', (request, response) => {
  request.session.visits = (request.session.visits ?? 0) + 1;
  response.json({ visits: request.session.visits, pid: process.pid, isHost: store.isHost });
});
app.listen(0, '127.0.0.1');
