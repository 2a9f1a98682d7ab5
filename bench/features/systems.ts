/** Starts the server behind each interface and peer, and gives a run its empty store. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Store } from '@quorate/api';
import { EtcdServers, freePorts, ProcessMember } from '@quorate/testkit';
import { ETCD } from '../etcd/systems.js';
import { programOf } from '../jobs/quorate.js';
import { bullMq, redisClient, startRedis } from '../jobs/redis.js';
import { type Meter, NODE_FLAGS, type Server } from './meter.js';
import { each, type RedisRun, type Run, type ServerRun, type StoreRun } from './row.js';
import type { Interface, Peer } from './rows.js';

const PROBED_NODE = [process.execPath, ...NODE_FLAGS, '--import', new URL('probe.js', import.meta.url).href];
/** Makes a command write its CPU time and the growth of its peak memory to descriptor 3. */
const COMMAND_PROBE = `data:text/javascript,
  const { writeSync } = process.getBuiltinModule('node:fs');
  const startBytes = process.memoryUsage.rss();
  process.on('exit', () => {
    const { userCPUTime, systemCPUTime } = process.resourceUsage();
    const peak = /VmHWM:(.*)kB/.exec(process.getBuiltinModule('node:fs').readFileSync('/proc/self/status'))[1];
    writeSync(3, JSON.stringify({ cpuMs: (userCPUTime + systemCPUTime) / 1e3, bytes: 1024 * peak - startBytes }));
  });`;

export interface System {
  readonly server?: Server;
  /** Returns what a row's `given` and its job work with. */
  readonly begin: (run: Run, meter: Meter, dir: string) => Promise<{ given?: StoreRun; job: StoreRun | RedisRun }>;
}

type Library = Pick<StoreRun, 'op' | 'when'> & {
  open(options: { dir: string; shared?: boolean }): Promise<Store>;
  connect(endpoint: string): Promise<Store>;
};

function load<Module = Library>(checkout: string, name: string): Promise<Module> {
  return import(pathToFileURL(programOf(checkout, name)).href);
}

async function storeRun(
  run: Run,
  checkout: string,
  library: Library,
  dir: string,
  open: () => Promise<Store>,
): Promise<StoreRun> {
  const another = async (): Promise<Store> => {
    const store = await open();
    run.defer(() => store.close());
    return store;
  };
  const { op, when } = library;
  return {
    ...run,
    op,
    when,
    another,
    store: await another(),
    file: path.join(dir, 'file'),
    load: (name) => load(checkout, name),
  };
}

async function empty(store: Store): Promise<void> {
  await each(await store.leases.list(), (id) => store.leases.revoke(id).catch(() => {}));
  await store.kv.deleteRange({ prefix: '' });
  await store.kv.compact((await store.kv.put('begun', '')).revision);
}

/** All runs share the server, whose code V8 has then optimized. */
function served(server: Server, checkout: string, library: Library, open: () => Promise<Store>): System {
  return {
    server,
    async begin(run, _, dir) {
      const given = await storeRun(run, checkout, library, dir, open);
      await empty(given.store);
      return { given, job: given };
    },
  };
}

function startProbed(
  dir: string,
  address: string,
  words: readonly string[],
): { member: ProcessMember; server: Server } {
  const command = [...PROBED_NODE, ...words];
  const member = new ProcessMember({
    name: 'server',
    address,
    peerAddress: '',
    dataDirectory: dir,
    workingFolder: dir,
    command,
    hasIpc: true,
  });
  member.start();
  return { member, server: { pid: member.pid ?? 0, heldBytes: () => member.ask('memory') as Promise<number> } };
}

async function embedded(checkout: string): Promise<System> {
  const library = await load(checkout, 'index');
  return {
    async begin(run, _, dir) {
      const opened = library.open({ dir: path.join(dir, 'data') });
      const given = await storeRun(run, checkout, library, dir, () => opened);
      // V8 keeps the previous run's store until the new one has been used.
      await empty(given.store);
      return { given, job: given };
    },
  };
}

async function shared(checkout: string, root: string): Promise<System> {
  const dir = path.join(root, 'data');
  const { member, server } = startProbed(root, '', [
    fileURLToPath(new URL('host.js', import.meta.url)),
    programOf(checkout, 'index'),
    dir,
  ]);
  await member.waitLog(/hosting/);
  const library = await load(checkout, 'index');
  return served(server, checkout, library, () => library.open({ dir, shared: true }));
}

async function command(checkout: string, cwd: string, words: readonly string[], meter: Meter): Promise<void> {
  const child = spawn(process.execPath, ['--import', COMMAND_PROBE, programOf(checkout, 'quorate'), ...words], {
    cwd,
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  });
  const [[code], errors, cost] = await Promise.all([
    once(child, 'exit'),
    text(child.stdio[2] as Readable),
    text(child.stdio[3] as Readable),
  ]);
  if (code !== 0) throw new Error(`quorate ${words[0]} has failed: ${errors}`);
  meter.add(JSON.parse(cost));
}

async function callPage<Response>(origin: string, call: string, request: object = {}): Promise<Response> {
  const response = await fetch(`${origin}/ui/api/1/${call}`, {
    method: 'POST',
    headers: { 'quorate-ui': '1' },
    body: JSON.stringify(request),
  });
  if (!response.ok) throw new Error(`${call} has failed: ${await response.text()}`);
  return (await response.json()) as Response;
}

/** `quorate serve`, behind `connect()`, the browser client, the command line and the page. */
async function quorateServer(checkout: string, root: string, isBrowser = false): Promise<System> {
  const [address = '', peer = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const flags = ['--name=a', '--data-dir=data', `--listen=${address}`, `--peer-listen=${peer}`, '--bootstrap=true'];
  const { member, server } = startProbed(root, address, [programOf(checkout, 'quorate'), 'serve', ...flags]);
  await member.waitReady();

  const origin = `http://${address}`;
  const [client, browser] = [await load(checkout, 'client'), await load(checkout, 'browser')];
  const { begin } = served(server, checkout, client, () => client.connect(address));
  return {
    server,
    async begin(run, meter, dir) {
      const given = (await begin(run, meter, dir)).job as StoreRun;
      if (isBrowser) return { given, job: await storeRun(run, checkout, browser, dir, () => browser.connect(origin)) };

      const cli: ServerRun['cli'] = (line, ...more) => {
        const words = [...line.split(' '), ...more];
        const isOffline = /--offline|snapshot (restore|convert)/.test(line);
        return command(checkout, dir, isOffline ? words : [...words, '--endpoint', address], meter);
      };
      const job: ServerRun = { ...given, origin, cli, page: (call, request) => callPage(origin, call, request) };
      return { given, job };
    },
  };
}

async function redisServer(_: string, root: string): Promise<System> {
  const [port = 0] = await freePorts(1);
  const { pid, stop } = await startRedis(root, port);
  process.once('exit', () => void stop());
  const redis = redisClient(port);
  const bull = await bullMq('q', port);
  return {
    server: { pid },
    async begin(run) {
      await redis.call('flushall');
      return { job: { ...run, redis, port, bull } };
    },
  };
}

async function etcdServer(checkout: string): Promise<System> {
  const servers = await EtcdServers.start({ command: [ETCD] });
  const client = await load(checkout, 'client');
  return served({ pid: servers.member(0).pid ?? 0 }, checkout, client, () => client.connect(servers.endpoints.join()));
}

export const SYSTEMS: Readonly<Record<Interface | Peer, (checkout: string, root: string) => Promise<System>>> = {
  embedded,
  shared,
  connect: quorateServer,
  browser: (checkout, root) => quorateServer(checkout, root, true),
  cli: quorateServer,
  page: quorateServer,
  Redis: redisServer,
  etcd: etcdServer,
};
