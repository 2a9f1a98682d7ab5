import { building, dev } from '$app/env';
import { getStore } from './lib/server/store';

if (!building) getStore.start();
if (!dev) process.once('sveltekit:shutdown', () => getStore.close().then(() => process.exit()));
