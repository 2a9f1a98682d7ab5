import { getStore } from './store';

getStore.start();

// Next.js waits for requests, and a proxy or a stream may keep its connection for ever.
const waitMs = process.env.NEXT_MANUAL_SIG_HANDLE ? 0 : 5_000;
const stop = () => getStore.close().then(() => process.exit());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => setTimeout(stop, waitMs));
