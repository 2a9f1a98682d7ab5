import { building, dev } from '$app/env';
import { closeStore, startWorkers } from './lib/server/store';
import { workers } from './lib/server/workers';

if (!building) startWorkers(workers);
if (!dev) process.once('sveltekit:shutdown', closeStore);
