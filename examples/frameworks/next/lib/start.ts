import { closeStore, startWorkers } from './store';
import { workers } from './workers';

startWorkers(workers);
if (process.env.NEXT_MANUAL_SIG_HANDLE) {
  process.once('SIGTERM', () => closeStore().then(() => process.exit()));
}
