/** `quorate dev`: runs a member for experiments. Its data is in a temporary directory that is deleted at the end. */

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { acquireKernelLock, operatingSystem } from '@quorate/io/node';
import { parseConfig } from '@quorate/server/config';
import type { ServeModules } from '@quorate/server/running';
import { listenAtHost, withFreePort } from '@quorate/transport/tcp';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { shellQuote } from '../common/shell-quote.js';
import {
  DEV_DIRECTORY_PREFIX,
  DEV_LOCK,
  isDefaultPortFree,
  isPortFree,
  writeDevAddress,
} from '../connection/dev-address.js';
import { runServer } from './serve.js';

/** etcd's default client port. */
const ETCD_PORT = 2379;
const STARTS_MAX = 5;

export async function dev(io: CliIo, port: string | undefined, load: () => Promise<ServeModules>): Promise<void> {
  const clientPort = port ?? `${(await isFree(ETCD_PORT)) ? ETCD_PORT : 0}`;

  for (let starts = 1; ; starts += 1) {
    const peerAddress = await withFreePort('localhost:0');
    try {
      return await runTemporaryServer(io, clientPort, peerAddress, load);
    } catch (error) {
      // The system can give the peer port to another listener before the member has loaded and binds it.
      if (starts === STARTS_MAX || !isAddressInUse(error, peerAddress)) throw error;
    }
  }
}

function isAddressInUse(error: unknown, address: string): boolean {
  if (!(error instanceof Error)) return false;
  const { code, port } = error as NodeJS.ErrnoException & { readonly port?: number };
  return (code === 'EADDRINUSE' && address.endsWith(`:${port}`)) || isAddressInUse(error.cause, address);
}

async function runTemporaryServer(
  io: CliIo,
  clientPort: string,
  peerAddress: string,
  load: () => Promise<ServeModules>,
): Promise<void> {
  const canBeDefaultEndpoint = await isDefaultPortFree();
  const dir = mkdtempSync(path.join(tmpdir(), DEV_DIRECTORY_PREFIX));
  const lock = await acquireKernelLock(dir, DEV_LOCK);

  try {
    const result = parseConfig({
      flags: {
        serverAddress: `localhost:${clientPort}`,
        raftNodeId: 'dev',
        raftAddress: peerAddress,
        raftStoreDir: path.join(dir, 'data'),
        raftLeader: 'true',
        logLevel: 'warn',
        logFormat: 'text',
      },
      env: {},
      readFile: () => undefined,
    });
    if (!result.ok) throw new CliFailure(EXIT.usage, result.errors.join('\nquorate: '));

    const onServing = (address: string): void => {
      if (canBeDefaultEndpoint) writeDevAddress(dir, address);
      io.out(welcomeText(address));
    };
    await runServer(result.config, load, { onServing, offersSample: true });
  } finally {
    lock?.release();
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Whether dev can listen at every address of localhost without taking another server's connections. */
export async function isFree(port: number): Promise<boolean> {
  // macOS and Windows let dev listen at 127.0.0.1 beside an etcd at 0.0.0.0, and then send etcd's local clients to dev.
  if (!(await isPortFree('localhost', port))) return false;
  try {
    const { servers } = await listenAtHost(() => createServer((socket) => socket.destroy()), {
      host: 'localhost',
      port,
    });
    await Promise.all(servers.map((server) => once(server.close(), 'close')));
    return true;
  } catch {
    return false;
  }
}

/** Returns the command that starts this program from any directory. A project's own programs are not on the PATH. */
function ownCommand(): string {
  const [, program = 'quorate'] = process.argv;
  if (operatingSystem().hasBatchFiles) return `node "${program}"`;
  return `${program.endsWith('.js') ? 'node ' : ''}${shellQuote(program)}`;
}

function welcomeText(address: string): string {
  return `Quorate serves at ${address}. Its data is gone when you press Ctrl-C.

In a browser, with sample data at a click:
  http://${address}/ui/

In a shell:
  etcdctl --endpoints ${address} put greeting hello
  ${ownCommand()} get greeting --endpoint ${address}

In Node.js:
  await fetch('http://${address}/key/greeting', { method: 'PUT', body: '{"value":"hello"}' });

In a file such as try.mjs, in a project that has this package:
  import { connect } from 'quorate/client';
  const store = await connect('${address}');
  await store.kv.put('greeting', 'hello');
  console.log(String((await store.kv.get('greeting'))?.value));
  await store.close();
`;
}
