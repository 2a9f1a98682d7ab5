/**
 * Compares the adapters of two built checkouts, with 64 callers on one key and on 64 keys. Prints a table.
 *
 *     node bench/dist/adapters.js ../before . [--rows 'Keyv.*server'] [--rounds 9] [--seconds 0.3]
 *
 * Run `make package` in both checkouts first.
 *
 * Each checkout runs in its own process, with an embedded store and with a client of one common server. The processes
 * take turns, so a drift of the machine's speed affects both. A ratio is the median of the rounds' ratios, of the
 * second checkout to the first. CPU time is that of the calling process, and includes an embedded member.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import type { Store } from '@quorate/api';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { positive } from './etcd/options.js';
import { median } from './etcd/statistics.js';

const CALLERS = 64;
const WARM_UP_ROUNDS = 3;
/** The methods of `kv` with which the measured adapters send their requests. */
const COUNTED_METHODS = ['get', 'put', 'compareAndSet'] as const;

type Call = (method: string, ...given: unknown[]) => Promise<unknown>;
type Methods = Record<string, (...given: unknown[]) => Promise<unknown>>;

const session = (): object => ({ cookie: { expires: new Date(Date.now() + 3_600_000) } });

/** Each load's entry point, and one of its operations. */
const LOADS = {
  'Keyv set': ['keyv', (call, key) => call('set', key, 'value')],
  'Keyv get, set': ['keyv', (call, key) => call('get', key).then(() => call('set', key, 'value'))],
  'Express get, touch': ['express-session', (call, id) => call('get', id).then(() => call('touch', id, session()))],
  'Fastify get, save': [
    'fastify-session',
    (call, id) => call('get', id).then(() => call('compareAndSet', id, id, session())),
  ],
} satisfies Record<string, readonly [string, (call: Call, key: string) => Promise<unknown>]>;

interface Row {
  readonly load: keyof typeof LOADS;
  readonly keys: number;
  readonly store: 'embedded' | 'server';
}

interface Figures {
  readonly perSecond: number;
  /** Microseconds of CPU time for each operation. */
  readonly cpuUs: number;
  /** Requests to the store for each operation. */
  readonly requests: number;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rows: { type: 'string', default: '' },
    rounds: { type: 'string', default: '9' },
    seconds: { type: 'string', default: '0.3' },
    // Only a child process gets these two options.
    endpoint: { type: 'string' },
    dir: { type: 'string' },
  },
});
const [rounds, seconds] = [positive('rounds', values.rounds), positive('seconds', values.seconds)];

/** Measures each row that the parent process sends. */
async function serveRows(checkout: string, endpoint: string, dir: string): Promise<void> {
  const entry = (name: string) => import(pathToFileURL(path.resolve(checkout, `dist/programs/${name}.js`)).href);
  const stores: Record<Row['store'], Store> = {
    embedded: await (await entry('index')).open({ dir }),
    server: await (await entry('client')).connect(endpoint),
  };

  let requests = 0;
  for (const { kv } of Object.values(stores)) {
    for (const name of COUNTED_METHODS) {
      const send = kv[name].bind(kv) as Methods[string];
      Reflect.set(kv, name, (...given: unknown[]) => {
        requests += 1;
        return send(...given);
      });
    }
  }

  const measure = async (row: Row): Promise<Figures> => {
    const [name, operate] = LOADS[row.load];
    const { KeyvStore, SessionStore } = await entry(name);
    const adapter = new (KeyvStore ?? SessionStore)(stores[row.store]);
    const methods: Methods = {};
    const call: Call = (method, ...given) =>
      (methods[method] ??= (KeyvStore ? adapter[method] : promisify(adapter[method])).bind(adapter))(...given);

    const keys = Array.from({ length: CALLERS }, (_, caller) => `key-${caller % row.keys}`);
    await Promise.all(keys.map((key) => call('set', key, KeyvStore ? 'value' : session())));

    let operations = 0;
    const [startMs, startCpu, startRequests] = [performance.now(), process.cpuUsage(), requests];
    const work = async (key: string): Promise<void> => {
      for (; performance.now() < startMs + 1000 * seconds; operations += 1) await operate(call, key);
    };
    await Promise.all(keys.map(work));

    const { user, system } = process.cpuUsage(startCpu);
    return {
      perSecond: (1000 * operations) / (performance.now() - startMs),
      cpuUs: (user + system) / operations,
      requests: (requests - startRequests) / operations,
    };
  };

  process.on('message', (row: Row) => void measure(row).then((figures) => process.send?.(figures)));
  process.once('disconnect', () => process.exit());
  process.send?.('ready');
}

async function ask(side: ChildProcess, row: Row): Promise<Figures> {
  side.send(row);
  return (await once(side, 'message'))[0];
}

async function compareRow(before: ChildProcess, after: ChildProcess, row: Row): Promise<string[]> {
  const pairs: (readonly [Figures, Figures])[] = [];
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    const isSwapped = round % 2 === 0;
    const first = await ask(isSwapped ? after : before, row);
    const second = await ask(isSwapped ? before : after, row);
    if (round >= 0) pairs.push(isSwapped ? [second, first] : [first, second]);
  }

  return (['perSecond', 'cpuUs', 'requests'] as const).map((figure) => {
    const [old, now] = [median(pairs.map(([one]) => one[figure])), median(pairs.map(([, one]) => one[figure]))];
    const ratio = median(pairs.map(([one, other]) => other[figure] / one[figure]));
    return `${Number(old.toPrecision(3))} → ${Number(now.toPrecision(3))} (${ratio.toFixed(2)})`;
  });
}

async function compare(checkouts: readonly string[]): Promise<void> {
  if (checkouts.length !== 2) throw new Error('name two built checkouts, as in: adapters.js ../before .');
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-bench-'));
  const sides = checkouts.map((checkout, at) => {
    const options = ['--seconds', values.seconds, '--endpoint', servers.endpoints.join(), '--dir', `${dir}/${at}`];
    return fork(fileURLToPath(import.meta.url), [checkout, ...options]);
  });
  const exits = sides.map((side) => once(side, 'exit'));

  const printRows = async (): Promise<void> => {
    await Promise.all(sides.map((side) => once(side, 'message')));
    console.log('| load | operations a second | µs of CPU each | requests each |\n|---|---|---|---|');
    for (const load of Object.keys(LOADS) as Row['load'][]) {
      for (const store of ['embedded', 'server'] as const) {
        for (const keys of [1, CALLERS]) {
          const title = `${load}, ${keys === 1 ? 'one key' : `${keys} keys`}, ${store}`;
          if (!new RegExp(values.rows).test(title)) continue;
          const cells = await compareRow(sides[0] as ChildProcess, sides[1] as ChildProcess, { load, keys, store });
          console.log(`| ${[title, ...cells].join(' | ')} |`);
        }
      }
    }
  };

  try {
    const failed = Promise.race(exits).then(() => Promise.reject(new Error("a checkout's process has exited")));
    await Promise.race([printRows(), failed]);
  } finally {
    for (const side of sides) side.kill();
    await Promise.all([...exits, servers.stop()]);
    rmSync(dir, { recursive: true, force: true });
  }
}

if (values.endpoint === undefined) await compare(positionals);
else await serveRows(positionals[0] as string, values.endpoint, values.dir as string);
