/**
 * A web server with sessions and a rate limit, in four workers on one data directory. It prints a line whenever a
 * worker starts or ends.
 */
import cluster from 'node:cluster';

if (cluster.isPrimary) {
  cluster.on('listening', (_, { port }) => console.log(`listening ${port}`));
  cluster.on('exit', (_worker, _code, signal) => {
    console.log('exit');
    // A worker that fails by itself would fail again.
    if (signal === 'SIGKILL') cluster.fork();
  });
  for (let count = 0; count < 4; count += 1) cluster.fork();
} else {
  await import('./worker.mjs');
}
