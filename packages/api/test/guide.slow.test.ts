/**
 * Tests the programs in `examples/`, and the pages that show them.
 *
 * A program states each line of its output in a comment that begins with `=>`. A page shows a program as a link to its
 * file, followed by a code block. With `REWRITE=1`, this test copies the files into those blocks.
 *
 * `EXAMPLES_PROJECT` names a directory in which npm has installed the package. The programs then run there.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { EtcdServers, freePorts, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { transformSync } from 'rolldown/utils';
import { userFolder } from './user-folder.js';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const read = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8');
const filesIn = (folder: string): string[] =>
  readdirSync(path.join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(
    (name) => `${folder}/${name.replaceAll(path.sep, '/')}`,
  );

const PAGES = [
  'README.md',
  ...['README', 'start', 'concepts', 'web-page', 'reference/tracing', 'operating/growing'].map(
    (page) => `docs/${page}.md`,
  ),
  ...filesIn('docs/guide'),
];
/** A block of JavaScript on a page, with the link to its file if there is one. */
const BLOCK = /(\[(examples\/[\w/.-]+\.m?[jt]s)\]\(\S+\):\n\n)?```(?:js|ts)\n[^]*?```/g;
const EXAMPLES = filesIn('examples').filter((file) => /\.m[jt]s$/.test(file));
/** Programs that run until they are stopped. The slow tests example, chat, growing and deployments run them. */
const ENDLESS = [
  'examples/failover.mjs',
  'examples/together.mjs',
  'examples/embedding/containers.mjs',
  'examples/embedding/grow.mjs',
  'examples/chat/server.mjs',
  'examples/chat/worker.mjs',
];
/** `make test-vendure` runs this program, because only that target installs NestJS. */
const NESTJS = 'examples/redis/nestjs.mts';
/** These programs need a server of Postgres or Redis, and its client, so run them by hand after a change. */
const OTHER_STORES = ['examples/postgres/fencing.mjs', 'examples/postgres/outbox.mjs', 'examples/redis/move.mjs'];

/** Other programs import these files, which print nothing. */
const MODULES = ['examples/log/log.mts', 'examples/workflow/workflow.mts'];

/** The line that the guide tells its readers to replace in order to use a cluster. */
const OPENING = "const store = await open({ dir: './data' });";

/** Requests and expected responses for the programs that are web servers. */
const WEB_SERVERS: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'examples/recipes/rate-limits.mjs': async (url) => {
    const [first, second, third] = [await fetch(url), await fetch(url), await fetch(url)];
    assert.deepEqual([await first.text(), await second.text(), third.status], ['visit 1', 'visit 2', 429]);
    const retryAfter = Number(third.headers.get('retry-after'));
    assert.ok(retryAfter > 0 && retryAfter <= 30, `retry-after is ${retryAfter}`);
  },
  'examples/recipes/queue-server.mjs': async (url) => {
    const add = async (): Promise<string> => (await fetch(`${url}/welcome/ada`, { method: 'POST' })).text();
    assert.equal(await add(), '{"id":"welcome-ada","added":true}');
    assert.equal(await add(), '{"id":"welcome-ada","added":false}');
  },
  'examples/adapters/express.mjs': async (url) => {
    const first = await fetch(url);
    const headers = { cookie: first.headers.getSetCookie()[0]?.split(';')[0] ?? '' };
    const [second, third] = [await fetch(url, { headers }), await fetch(url, { headers })];
    assert.deepEqual([await first.text(), await second.text(), third.status], ['visit 1', 'visit 2', 429]);
  },
  'examples/adapters/end-sessions.mjs': async (url) => {
    const logIn = async (): Promise<string> =>
      (await fetch(`${url}/login`, { method: 'POST' })).headers.getSetCookie()[0]?.split(';')[0] ?? '';
    const logOut = async (cookie: string): Promise<number> =>
      (await fetch(`${url}/logout-everywhere`, { method: 'POST', headers: { cookie } })).status;
    const [phone, laptop] = [await logIn(), await logIn()];
    assert.deepEqual([await logOut(phone), await logOut(laptop), await logOut(phone)], [204, 401, 401]);
    assert.equal(await logOut(await logIn()), 204);
  },
  'examples/basics/http-errors.mjs': async (url) => {
    assert.equal(await (await fetch(`${url}/ready`)).text(), 'ready');
    const book = (): Promise<Response> => fetch(`${url}/seats`, { method: 'POST' });
    assert.deepEqual(await (await book()).json(), { seat: 1 });
    const refused = await book();
    assert.deepEqual([refused.status, await refused.json()], [409, { error: 'conflict' }]);
  },
  'examples/basics/idempotency-key.mjs': async (url) => {
    const deposit = async (key: string, cents: unknown): Promise<unknown> => {
      const headers = { 'content-type': 'application/json', 'idempotency-key': key };
      const response = await fetch(`${url}/deposits`, { method: 'POST', headers, body: JSON.stringify({ cents }) });
      return response.ok ? await response.json() : response.status;
    };
    assert.deepEqual(await Promise.all([deposit('a', 5), deposit('a', 5)]), [{ balance: 5 }, { balance: 5 }]);
    assert.deepEqual([await deposit('a', 500), await deposit('', 5), await deposit('b', '5')], [422, 400, 400]);
    assert.deepEqual([await deposit('b', 5), await deposit('a', 5)], [{ balance: 10 }, { balance: 5 }]);
  },
  'examples/log/server.mts': async (url) => {
    const progress = `${url}/tasks/7/progress`;
    const post = async (body: string): Promise<string> =>
      (await (await fetch(progress, { method: 'POST', body })).json()) as string;
    const readAfter = async (id: string, end: string): Promise<string> => {
      const { body } = await fetch(progress, { headers: { 'Last-Event-ID': id } });
      let text = '';
      for await (const chunk of body ?? []) if ((text += Buffer.from(chunk).toString()).endsWith(end)) break;
      return text;
    };
    const [first, second] = [await post('started'), await post('two\n\nlines')];
    const events = [`id: ${first}\ndata: "started"\n\n`, `id: ${second}\ndata: "two\\n\\nlines"\n\n`];
    assert.equal(await readAfter(first, 'lines"\n\n'), events[1]);
    assert.equal(await readAfter('1-unknown', 'lines"\n\n'), `event: reset\nid:\ndata:\n\n${events.join('')}`);
    const [live, third] = await Promise.all([readAfter(second, '\n\n'), post('done')]);
    assert.equal(live, `id: ${third}\ndata: "done"\n\n`);
  },
  'examples/basics/sessions.mjs': async (url) => {
    assert.equal((await fetch(`${url}/me`)).status, 401);
    const login = await fetch(`${url}/login`, { method: 'POST' });
    const [cookie = ''] = login.headers.getSetCookie();
    const me = await fetch(`${url}/me`, { headers: { cookie: cookie.split(';')[0] ?? '' } });
    assert.deepEqual(await me.json(), { user: 'ada' });
  },
};
/** Node.js before 24 cannot parse `await using`. */
const TOO_NEW = Number.parseInt(process.versions.node, 10) < 24 ? ['examples/recipes/try-lock.mjs'] : [];
const SCRIPTS = EXAMPLES.filter(
  (file) =>
    ![...ENDLESS, ...MODULES, NESTJS, ...OTHER_STORES, ...TOO_NEW].includes(file) && WEB_SERVERS[file] === undefined,
);

/**
 * Runs the programs in the given directories one after the other, which is ten times faster than a process for each.
 * The output of each ends with a form feed. With `STORE`, the runner empties that cluster after each program.
 */
const RUNNER = `
  import { pathToFileURL } from 'node:url';
  import { connect } from 'quorate/client';
  const store = process.env.STORE && (await connect(process.env.STORE));
  for (const folder of process.argv.slice(1)) {
    process.chdir(folder);
    await import(pathToFileURL('program.mjs').href);
    process.stdout.write('\\f');
    if (store) await store.kv.deleteRange({ prefix: '' });
  }
  if (store) await store.close();`;

const PACKAGES = [
  '@opentelemetry',
  'express',
  'express-rate-limit',
  'express-session',
  'keyv',
  'prom-client',
  'unstorage',
  'zod',
];

const folders: string[] = [];
after(() => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

/** Writes the program into a directory of its own, and returns the directory. */
function installed(program: string): string {
  const project = process.env['EXAMPLES_PROJECT'];
  const folder = project === undefined ? userFolder(PACKAGES) : mkdtempSync(path.join(project, 'example-'));
  folders.push(folder);
  writeFileSync(path.join(folder, 'program.mjs'), program.replaceAll(/(?<=from "\.\/\w+)\.mts/g, '.mjs'));
  for (const file of MODULES.filter((one) => program.includes(`./${path.basename(one)}`))) {
    writeFileSync(path.join(folder, `${path.basename(file, '.mts')}.mjs`), withoutTypes(file, read(file)));
  }
  return folder;
}

function withoutTypes(file: string, program: string): string {
  return file.endsWith('.mts') ? transformSync(file, program).code : program;
}

/** Changes a program as the guide says: the store comes from connect() instead of open(). */
function connected(program: string, endpoint: string): string {
  return program
    .replace(OPENING, "const store = await connect('localhost:2379');")
    .replace(/\bopen\b(.*) from 'quorate';/, "connect$1 from 'quorate/client';")
    .replace(/localhost:(?:2379|8888)/, endpoint);
}

/** Runs the programs, and compares their output with their comments. The process must end by itself. */
async function checkOutput(files: readonly string[], adapt: (program: string) => string, store = ''): Promise<void> {
  assert.ok(files.length >= 10);
  const [port] = await freePorts(1);
  const programOf = (file: string): string => adapt(read(file)).replaceAll(/\b3001\b/g, String(port));
  const cwds = files.map((file) => installed(withoutTypes(file, programOf(file))));
  const { stdout, stderr } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', RUNNER, ...cwds],
    { cwd: cwds[0], env: { ...process.env, STORE: store, FORCE_COLOR: '0' }, timeout: 120_000 },
  );
  const outputs = stdout.split('\f');
  for (const [index, file] of files.entries()) {
    const expected = Array.from(read(file).matchAll(/\/\/ => (.*\n)/g), ([, line]) => line);
    assert.ok(expected.length > 0, `${file} states no output`);
    assert.equal(outputs[index], expected.join(''), `${file} printed ${JSON.stringify(outputs[index])}`);
  }
  // The first start of the example with a backup finds nothing to restore, and says so.
  assert.equal(stderr.replace(/^.*QUORATE_BACKUP.*nothing was restored.*\n.*--trace-warnings.*\n/, ''), '');
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: 'localhost', port }, () => resolve(true));
    socket.once('error', () => resolve(false)).once('connect', () => socket.destroy());
  });
}

async function checkWebServers(adapt: (program: string) => string): Promise<void> {
  for (const [file, request] of Object.entries(WEB_SERVERS)) {
    const [port = 0] = await freePorts(1);
    const cwd = installed(withoutTypes(file, adapt(read(file)).replace('app.listen(3000)', `app.listen(${port})`)));
    const child = spawn(process.execPath, ['program.mjs'], { cwd, stdio: ['ignore', 'inherit', 'inherit'] });
    const exited = once(child, 'exit');
    try {
      // An HTTP request would count against the rate limit.
      await waitUntil(() => isListening(port));
      await request(`http://localhost:${port}`);
      if (!read(file).includes('SIGINT') || process.platform === 'win32') continue;
      child.kill('SIGINT');
      assert.deepEqual(await exited, [0, null], `${file} does not shut down`);
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
  }
}

test('every program in the guide matches its file in examples/, and every file is in the guide', () => {
  for (const page of PAGES) {
    const wanted = read(page).replace(BLOCK, (block, link?: string, file?: string) => {
      // A fragment of TypeScript needs no file.
      if (file === undefined && block.startsWith('```ts')) return block;
      assert.ok(file !== undefined, `${page}: move this program to examples/, and link to it:\n${block}`);
      return `${link}\`\`\`${file.slice(-2)}\n${read(file)}\`\`\``;
    });
    if (process.env['REWRITE'] === '1') writeFileSync(path.join(ROOT, page), wanted);
    assert.ok(read(page) === wanted, `${page} differs from examples/: run this test with REWRITE=1`);
  }
  const manual = PAGES.map(read).join('');
  for (const file of EXAMPLES) assert.ok(manual.includes(`${file})`), `no page links to ${file}`);
});

test("each framework's project has the store.ts that the guide shows, but for an import's extension and `shared`", () => {
  const files = filesIn('examples/frameworks').filter((file) => /^(?!.*plugins).*\/store(\.server)?\.ts$/.test(file));
  assert.equal(files.length, 6);
  assert.equal(new Set(files.map((file) => read(file).replace(/(?<=jobs)\.[jt]s|, shared: true/g, ''))).size, 1);
});

test('code in the manual that handles SIGTERM also handles SIGINT, which pm2 and Ctrl-C send, and vice versa', () => {
  const pages = ['README.md', ...filesIn('docs'), ...filesIn('examples')].filter((file) => file.endsWith('.md'));
  const blocks = pages.flatMap((page) => read(page).match(/```[jt]sx?\n[^]*?```/g) ?? []);
  const programs = filesIn('examples').filter((file) => /\.m?[jt]sx?$/.test(file));

  const handlers = [...blocks, ...programs.map(read)].filter((code) => /['"]SIG(?:INT|TERM)['"]/.test(code));
  assert.ok(handlers.length >= 5);
  for (const code of handlers) assert.ok(/['"]SIGINT['"]/.test(code) && /['"]SIGTERM['"]/.test(code), code);
});

test('the examples print their documented output with an embedded member', async () => {
  const ports = await freePorts(3);
  const files = SCRIPTS.filter((file) => !read(file).includes('quorate/client'));
  await checkOutput(files, (program) => program.replace(/:2100([123])\b/g, (_, n) => `:${ports[Number(n) - 1]}`));
  await checkWebServers((program) => program);
});

test('the examples print their documented output with the network client', async () => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  try {
    const [endpoint = ''] = servers.endpoints;
    const files = SCRIPTS.filter((file) => read(file).includes(OPENING) || read(file).includes('quorate/client'));
    await checkOutput(files, (program) => connected(program, endpoint), endpoint);
    await checkWebServers((program) => connected(program, endpoint));
  } finally {
    await servers.stop();
  }
});
