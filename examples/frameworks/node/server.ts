import { app } from './app.ts';
import { getStore } from './store.ts';

const server = app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? 'localhost');
getStore.start();

function stop() {
  server.closeAllConnections();
  void getStore.close().then(() => process.exit());
}
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    server.close(stop);
    setTimeout(stop, 5_000); // a proxy or a stream may keep its connection for ever
  });
}
