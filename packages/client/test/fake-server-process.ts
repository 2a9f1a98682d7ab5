/**
 * A fake server in a separate process, so that it responds even while the test's process is busy.
 * It answers every request with an empty message, and appends one byte to a file per response.
 */
import { appendFileSync } from 'node:fs';
import { fakeServer, succeed } from './fake-server.js';

const [, , file = ''] = process.argv;
const { endpoint } = await fakeServer((stream) => {
  stream.on('end', () => succeed(stream)).resume();
  stream.once('close', () => setImmediate(() => appendFileSync(file, '.')));
});
process.send?.(endpoint);
