/**
 * A program that embeds a cluster member and calls public functions on request. Requests arrive on a socket next to the
 * data directory. Usage: `node member.js ORDERS.json --env-file FILE`.
 */
import { mkdirSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { serialize } from 'node:v8';
import { runCli } from '@quorate/cli/program';
import { loadMemberModules } from '@quorate/cli/serve/open-member';
import { Client, ClientStore } from '@quorate/client';
import { type Member, openStandalone } from '@quorate/member';
import { SeededRandom } from '@quorate/simulator';
import { isUserCodeError } from '@quorate/testkit';
import { Caller, type Journal } from './caller.js';
import type { Surface } from './public-types.js';

/** Fuzzer settings that every member reads at startup. */
export interface Orders {
  readonly seed: number;
  /** Number of earlier restarts in this run, so that a restarted member makes other calls. */
  readonly restarts: number;
  readonly surface: Surface;
  readonly endpoints: readonly string[];
}

/** A request to the member to make one batch of random calls. */
export interface Task {
  readonly calls: number;
  readonly atOnce: number;
  readonly mayWrite: boolean;
}

export interface Report {
  readonly calls: number;
  readonly taken: number;
  readonly refused: number;
  readonly functions: readonly string[];
  /** The faults found. Only one example of each kind is kept. */
  readonly faults: readonly string[];
}

const FOLDERS_BEFORE_REUSE = 5;

function detailsOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return `${error.stack ?? error.message}${error.cause === undefined ? '' : `\ncaused by ${detailsOf(error.cause)}`}`;
}

/** Returns a snapshot of a small store. */
async function savedState(): Promise<Uint8Array> {
  const member = openStandalone();
  await member.kv.put('saved', 'value');
  const snapshot = member.executor.snapshot();
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece);
  snapshot.release();
  await member.close();
  return Uint8Array.from(Buffer.concat(pieces));
}

/** Starts a listener that closes every connection, and returns its address. */
async function listenNowhere(): Promise<string> {
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  server.unref();
  return `127.0.0.1:${(server.address() as { readonly port: number }).port}`;
}

/** Creates a journal that writes each entry immediately, so that entries survive if this process is killed. */
function journalIn(file: string): Journal {
  const descriptor = openSync(file, 'a');
  const line = (entry: unknown): void => void writeSync(descriptor, `${serialize(entry).toString('base64')}\n`);
  return {
    begin: (name, { command }) => line({ name, command }),
    end: (end) => line({ end }),
  };
}

async function takeOrders(member: Member, { seed, restarts, surface, endpoints }: Orders): Promise<void> {
  const { name } = member.cluster.status();
  const home = path.resolve(name);
  const scratch = `${home}.scratch`;
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch);
  process.chdir(scratch);
  const random = new SeededRandom(seed).stream(`${name} ${restarts}`);
  const journal = journalIn(`${home}.journal`);
  let folders = 0;
  const about = {
    endpoints,
    nowhere: await listenNowhere(),
    members: () => member.cluster.status().members.map(({ id }) => id),
    revision: () => member.executor.header.revision,
    folder: () => {
      if (folders < FOLDERS_BEFORE_REUSE || random.chance(0.7)) folders += 1;
      return path.join(scratch, `folder-${folders - random.integer(2)}`);
    },
    state: await savedState(),
  };
  const mustStay = (id: number): boolean =>
    member.cluster.status().members.some((one) => one.id === id && endpoints.includes(one.clientAddress));
  const caller = new Caller({ surface, random, about, journal, mustStay });
  caller.adopt('member.BareMember', member);
  caller.adopt('store.Kv', member.kv);
  const { client, kv, leases } = new ClientStore(new Client({ endpoints: [...endpoints] }));
  caller.adopt('client.Client', client);
  caller.adopt('store.Kv', kv);
  caller.adopt('store.Leases', leases);
  const socketFile = `${home}.socket`;
  rmSync(socketFile, { force: true });
  const server = createServer((socket) => {
    createInterface({ input: socket }).on('line', (line) => {
      const { calls, atOnce, mayWrite } = JSON.parse(line) as Task;
      void caller.run(calls, atOnce, mayWrite).then(() => {
        const { functions, ...counts } = caller.counts;
        const faults = [...caller.faults.values()].map(detailsOf);
        const report: Report = { ...counts, functions: [...functions], faults };
        socket.write(`${JSON.stringify(report)}\n`);
      });
    });
    socket.on('error', () => undefined);
  });
  server.listen(socketFile);
}

// Ignore uncaught exceptions that come from the fuzzer's own test values. They are expected, because a member without
// an `onFault` option rethrows errors from user callbacks.
process.on('uncaughtException', (error) => {
  if (isUserCodeError(error)) return;
  process.stderr.write(`uncaught: ${detailsOf(error)}\n`);
  process.exit(1);
});

const [ordersFile = '', ...flags] = process.argv.slice(2);
const orders = JSON.parse(readFileSync(ordersFile, 'utf8')) as Orders;
const io = {
  env: process.env,
  out: (text: string): void => void process.stdout.write(text),
  err: (text: string): void => void process.stderr.write(text),
};
process.exitCode = await runCli(['serve', ...flags], io, async () => {
  const modules = await loadMemberModules();
  return {
    ...modules,
    openMember: async (options) => {
      const member = await modules.openMember(options);
      void member.ready().then(() => takeOrders(member, orders));
      return member;
    },
  };
});
