import { getStore } from './store';

getStore.start();

if (process.env.NEXT_MANUAL_SIG_HANDLE) {
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => getStore.close().then(() => process.exit()));
  }
}
