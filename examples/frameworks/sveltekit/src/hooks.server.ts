import { building, dev } from '$app/env';
import { getStore } from './lib/server/store';

if (!building) getStore.start();

if (!building && !dev) {
  const stop = () => getStore.close().then(() => process.exit());
  process.once('sveltekit:shutdown', stop);
  // A proxy or a stream may keep its connection, and so delay that event.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => setTimeout(stop, 5_000));
}
