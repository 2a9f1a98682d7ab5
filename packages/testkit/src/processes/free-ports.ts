/**
 * Free ports for processes that are killed and restarted with the same addresses.
 *
 * The system's own free ports (port 0) are not safe: after a kill, an outgoing connection of another process may take
 * the port. So these ports are below the range for outgoing connections.
 *
 * Each process reserves a block of ports for its lifetime by listening on the block's first port. Tests that run at the
 * same time therefore never share a port.
 */
import { createServer, type Server } from 'node:net';

const FIRST_PORT = 12_000;
const PORTS_PER_BLOCK = 64;
const BLOCKS = 300;

let blocksTried = 0;
/** The next port to hand out from this process's reserved block of ports, and the end of that block. */
let nextPort = 0;
let endPort = 0;

/** Returns free ports that no earlier call has returned. Rejects if there are none left. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    // Reserve the port before probing it, so that concurrent calls do not pick the same port.
    const port = nextPort < endPort ? nextPort++ : undefined;
    if (port === undefined) await reserveBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

async function reserveBlock(): Promise<void> {
  while (blocksTried < BLOCKS) {
    // Pick the first block of ports by process id, so that concurrent processes rarely try the same block.
    const first = FIRST_PORT + ((process.pid + blocksTried) % BLOCKS) * PORTS_PER_BLOCK;
    blocksTried += 1;
    const holder = await listenOn(first);
    if (holder === undefined) continue;
    holder.unref();
    nextPort = first + 1;
    endPort = first + PORTS_PER_BLOCK;
    return;
  }
  throw new Error(`no free port from ${FIRST_PORT} to ${FIRST_PORT + PORTS_PER_BLOCK * BLOCKS - 1}`);
}

async function isFree(port: number): Promise<boolean> {
  const probe = await listenOn(port);
  if (probe === undefined) return false;
  await new Promise((resolve) => {
    probe.close(resolve);
  });
  return true;
}

/** Starts a server on the port. Resolves with undefined if the port is in use. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server));
  });
}
