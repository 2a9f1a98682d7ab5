import { createServer } from 'node:http';
import { closeStore, startWorkers } from './store.ts';
import { visit } from './visit.ts';
import { workers } from './workers.ts';

const server = createServer(visit).listen(Number(process.env.PORT ?? 3000), 'localhost');
startWorkers(workers);
process.once('SIGTERM', () => server.close(closeStore));
