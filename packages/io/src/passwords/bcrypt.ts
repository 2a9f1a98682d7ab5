/**
 * Computes bcrypt, the hash of etcd's passwords, which Node.js lacks. The library is plain JavaScript and needs about
 * 100 ms, so it runs in a worker thread. The thread ends when it is idle, because it takes 10 MiB.
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import library from './bcrypt-library.cjs';

const IDLE_MS = 10_000;
const WORKER_SOURCE = `
const { parentPort, workerData } = require('node:worker_threads');
const { hashSync } = require(workerData);
parentPort.on('message', ([password, salt]) => parentPort.postMessage(hashSync(password, salt)));
`;

let idle: { readonly worker: Worker; readonly timer: NodeJS.Timeout } | undefined;

/** `salt` is the beginning of a hash, such as `$2a$10$` and 22 characters. */
export async function bcrypt(password: string, salt: string): Promise<string> {
  const worker = takeWorker();
  // An application's bundle has no file for a thread to load. The library then pauses for the event loop every 100 ms.
  if (worker === undefined) return await library.load().hash(password, salt);

  worker.ref();
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- only a browser's window has an origin
  worker.postMessage([password, salt]);
  const [hash] = (await once(worker, 'message')) as [string];
  worker.unref();

  const timer = setTimeout(() => {
    if (idle?.worker === worker) idle = undefined;
    void worker.terminate();
  }, IDLE_MS);
  idle = { worker, timer: timer.unref() };
  return hash;
}

function takeWorker(): Worker | undefined {
  const taken = idle;
  idle = undefined;
  clearTimeout(taken?.timer);
  if (taken !== undefined) return taken.worker;
  const file = library.path();
  if (typeof file !== 'string' || !path.isAbsolute(file) || !existsSync(file)) return undefined;
  // The program's own flags and preloaded modules have no use in the thread.
  return new Worker(WORKER_SOURCE, { eval: true, workerData: file, execArgv: [], env: {} });
}
