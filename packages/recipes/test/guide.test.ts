/** Tests that every program in the guide runs unmodified and prints the output shown in its comments. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { freePorts, waitUntil } from '@quorate/replica/testing';
import { userFolder } from './user-folder.js';

const GUIDE = readFileSync(fileURLToPath(new URL('../../../../docs/guide/README.md', import.meta.url)), 'utf8');
/** HTTP requests to send to the guide's example servers. */
const REQUESTS: Readonly<Record<string, (address: string) => Promise<void>>> = {
  'Counts and limits': async (address) => {
    const answers = [];
    for (let call = 0; call < 3; call += 1) answers.push(await fetch(address));
    assert.deepEqual(
      [await answers[0]?.text(), await answers[1]?.text(), answers[2]?.status],
      ['visit 1', 'visit 2', 429],
    );
    assert.match(answers[2]?.headers.get('retry-after') ?? '', /^(?:59|60|61)$/);
  },
  Sessions: async (address) => {
    assert.equal((await fetch(`${address}/me`)).status, 401);
    const login = await fetch(`${address}/login`, { method: 'POST' });
    const [cookie = ''] = login.headers.getSetCookie();
    const me = await fetch(`${address}/me`, { headers: { cookie: cookie.split(';')[0] ?? '' } });
    assert.deepEqual(await me.json(), { user: 'ada' });
  },
};

const folders: string[] = [];
after(() => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

/** Writes the program into a folder of its own. */
function written(program: string): string {
  const folder = userFolder(['express', 'zod']);
  folders.push(folder);
  writeFileSync(path.join(folder, 'program.mjs'), program);
  return folder;
}

/** Returns the expected output, taken from the comments after the console.log() calls. */
function promised(program: string): readonly string[] {
  return [...program.matchAll(/console\.log\(.*\/\/ (.*)$/gm)].map(([, text = '']) => text);
}

function isListening(port: number | undefined): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: 'localhost', port: port ?? 0 }, () => resolve(true));
    socket.once('error', () => resolve(false)).once('connect', () => socket.destroy());
  });
}

async function serves(program: string, request: (address: string) => Promise<void>): Promise<void> {
  const [port] = await freePorts(1);
  const child = spawn(process.execPath, ['program.mjs'], {
    cwd: written(program.replace('app.listen(3000)', `app.listen(${port})`)),
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  try {
    const address = `http://localhost:${port}`;
    // Wait for the port to open without sending an HTTP request, because the guide's first example counts the requests that it receives.
    await waitUntil(() => isListening(port));
    await request(address);
  } finally {
    child.kill('SIGKILL');
  }
}

/**
 * A script that runs all of the guide's programs in one process, which is ten times faster than one process each. The script prints one
 * JSON line per program.
 */
const RUNNER = `
  const said = [];
  console.log = (...things) => said.push(things.join(' '));
  for (const folder of process.argv.slice(1)) {
    process.chdir(folder);
    await import(folder + '/program.mjs');
    process.stdout.write(JSON.stringify(said.splice(0)) + '\\n');
  }
  process.exit();`;

const programs = GUIDE.split(/^## /m).flatMap((page) => {
  const title = page.startsWith('# ') ? 'Opening a store' : (page.split('\n')[0] ?? '');
  return [...page.matchAll(/```js\n([^]*?)```/g)].map(([, program = '']) => ({ title, program }));
});

test('every program of the guide prints what its comments say', async () => {
  const plain = programs.filter(({ title }) => REQUESTS[title] === undefined);
  assert.ok(plain.length >= 10);
  const run = ['--input-type=module', '-e', RUNNER, ...plain.map(({ program }) => written(program))];
  const { stdout } = await promisify(execFile)(process.execPath, run, { timeout: 60_000 });
  const said = stdout.trimEnd().split('\n');
  for (const [index, { title, program }] of plain.entries()) {
    assert.deepEqual(JSON.parse(said[index] ?? '[]'), promised(program), title);
  }
});

for (const { title, program } of programs) {
  const request = REQUESTS[title];
  if (request !== undefined) test(`the server of the guide: ${title}`, () => serves(program, request));
}
