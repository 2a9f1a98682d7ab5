import { createServer } from 'node:http';
import { open } from 'quorate';

const { PORT = '3000', HOST, BUCKET_URL = '', BUCKET_KEY = '' } = process.env;
const stopping = new AbortController();

// No await: open() waits for the old instance, which the host may stop only once this one is healthy.
const opening = open({ bucket: { url: BUCKET_URL, key: BUCKET_KEY }, signal: stopping.signal });

async function sell() {
  const store = await opening; // a request waits here during a handover
  return `invoice ${await store.kv.increment('invoices')}`;
}

const server = createServer((request, response) => {
  const body = request.url === '/health' ? Promise.resolve('ok') : sell();
  body.then(
    (text) => response.end(text),
    (error) => {
      console.error(error);
      response.writeHead(503).end();
    },
  );
}).listen(Number(PORT), HOST);

// The store stops by itself if another instance has replaced it, as after a freeze.
void opening
  .then((store) => store.stopped)
  .catch((error) => error)
  .then((error) => {
    if (error === undefined || stopping.signal.aborted) return;
    console.error(`the store has stopped: ${error.message}`);
    process.exit(1);
  });

function closeAndExit() {
  // close() hands the store over, so that the next instance need not wait for this one's silence.
  void opening.then((store) => store.close()).finally(() => process.exit());
}
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    stopping.abort();
    server.close(closeAndExit);
    setInterval(() => server.closeIdleConnections(), 20);
    setTimeout(closeAndExit, 5_000); // a stream may keep its connection for ever
  });
}
