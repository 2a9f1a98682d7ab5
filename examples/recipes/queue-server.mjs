import express from 'express';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const mails = store.queue('mail');
const app = express();

app.post('/welcome/:name', async (request, response) => {
  const { name } = request.params;
  response.status(202).json(await mails.add({ name }, { id: `welcome-${name}` }));
});
const server = app.listen(3000);

function stop() {
  server.closeAllConnections();
  void store.close().then(() => process.exit());
}
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    server.close(stop);
    setTimeout(stop, 5_000); // a proxy or a stream may keep its connection for ever
  });
}

// This call comes last, because it returns only when the worker has stopped.
await mails.work((job) => console.log('sending', job.value));
