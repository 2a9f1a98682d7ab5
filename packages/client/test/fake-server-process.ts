/**
 * A fake server that answers every request with an empty message. The server runs in its own process, so that it
 * responds even while the test's process is blocked. It appends one byte per put to a file, from which the blocked test
 * can tell that a response was sent.
 */
import { appendFileSync } from 'node:fs';
import { fakeServer, succeed } from './fake-server.js';

const [, , file = ''] = process.argv;
const { endpoint } = await fakeServer((stream, path) => {
  stream.on('end', () => succeed(stream)).resume();
  if (path.endsWith('/Put')) stream.once('close', () => setImmediate(() => appendFileSync(file, '.')));
});
process.send?.(endpoint);
