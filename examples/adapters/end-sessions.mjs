import express from 'express';
import session from 'express-session';
import { open } from 'quorate';
import { SessionStore } from 'quorate/express-session';

const store = await open({ dir: './data' });
const secret = process.env.SESSION_SECRET || crypto.randomUUID();
const logoutsOf = (user) => store.value(`logouts/${user}`).json({ initial: 0 }).get();
const app = express();

app.use(
  session({ store: new SessionStore(store), secret, resave: false, saveUninitialized: false }),
);
app.use(async (request, _response, next) => {
  const { login } = request.session;
  if (login && login.logouts !== (await logoutsOf(login.user))) request.session.regenerate(next);
  else next();
});

app.post('/login', async (request, response, next) => {
  const user = 'ada';
  const logouts = await logoutsOf(user);
  // Check the password here, after that read. An old password then cannot outlive a logout.
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.login = { user, logouts };
    response.send('welcome');
  });
});
app.post('/logout-everywhere', async (request, response) => {
  const { login } = request.session;
  if (login) await store.kv.increment(`logouts/${login.user}`);
  response.sendStatus(login ? 204 : 401);
});
app.listen(3000);
