import { app } from './app.ts';
import { getStore } from './store.ts';

const server = app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? 'localhost');
getStore.start();

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => server.close(() => getStore.close().then(() => process.exit())));
}
