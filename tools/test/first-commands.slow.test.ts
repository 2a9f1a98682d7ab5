/** Runs a newcomer's commands in a copy of the repository, with real installs. Each test continues the last. */
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { freePorts, installerEnvironment, waitUntil } from '@quorate/testkit';
import { ROOT } from '../files.js';

const PROGRAM = 'packages/server/dist/programs/quorate.js';
const VERSION_SOURCE = 'packages/server/src/common/version.ts';
const HALF_UNPACKED = 'node_modules/@types/express-session';
const PAGE_SOURCE = 'packages/ui/src/index.html';

const skip = !existsSync(path.join(ROOT, '.git')) && 'this is not a git repository';
const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-clone-'));
const at = (file: string): string => path.join(cwd, file);
const env = {
  ...installerEnvironment(),
  npm_config_prefer_offline: 'true',
  NO_COLOR: '1',
  NODE_TEST_CONTEXT: undefined,
};

function node(...args: string[]): Promise<{ code: unknown; text: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd, env }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: err + out }),
    );
  });
}

async function task(...args: string[]): Promise<string> {
  const { code, text } = await node('tools/tasks/main.mjs', ...args);
  assert.equal(code, 0, text);
  return text;
}

/** Changes a file, and returns a function that undoes the change. */
function edit(file: string, change: (text: string) => string): () => void {
  const text = readFileSync(at(file), 'utf8');
  writeFileSync(at(file), change(text));
  return () => writeFileSync(at(file), text);
}

before(() => {
  if (skip) return;
  const files = execFileSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).split('\0').filter(Boolean);
  for (const file of files) if (existsSync(path.join(ROOT, file))) cpSync(path.join(ROOT, file), at(file));
});
after(() => rmSync(cwd, { recursive: true, force: true }));

test('a fresh clone builds the programs once for three members that start together, without the tools of the tests', {
  skip,
}, async () => {
  const text = (await Promise.all([1, 2, 3].map(() => task('build-programs')))).join('');
  const steps = text.match(/^\w+(?=.* \.\.\. \d+\.\d s$)/gm)?.toSorted();
  assert.deepEqual(steps, ['bundling', 'generating', 'installing'], text);
  assert.match((await node(PROGRAM, '--version')).text, /^\d+\.\d+\.\d+\n$/);

  for (const name of ['typescript', 'fast-check', '@aws-sdk', 'playwright-core']) {
    assert.equal(existsSync(at(`node_modules/${name}`)), false, name);
  }
  assert.equal(await task('build-programs'), '');
});

test('a fresh clone keeps a member working while the tests install their libraries and replace the programs', {
  skip,
}, async (t) => {
  const [port] = await freePorts(1);
  const member = spawn(process.execPath, [PROGRAM, 'dev', '--port', String(port)], { cwd, env, stdio: 'ignore' });
  t.after(() => member.kill('SIGKILL') && once(member, 'exit'));
  await waitUntil(async () => (await fetch(`http://localhost:${port}/readyz`)).ok);

  edit(PAGE_SOURCE, (text) => text.replace('<title>', '<title>Edited '));
  writeFileSync(at('node_modules/pino/in-use'), '');
  const text = await task('test', 'library/test/three-calls');
  assert.match(text, /^installing the quick tests'.* 0 failed/s);
  assert.doesNotMatch(text, /bundling/);
  assert.match(await task('prepare-tests', 'bundles'), /^bundling the web page, the programs/);
  assert.equal(existsSync(at('node_modules/playwright-core')), false);
  assert.ok(existsSync(at('node_modules/pino/in-use')));

  // Another member starts with the new programs, and a later build replaces those too.
  assert.equal(await task('build-programs'), '');
  edit(PAGE_SOURCE, (text) => text.replace('Edited', 'Edited again'));
  await task('build-programs');

  // The member loads the page's file only now.
  const page = await fetch(`http://localhost:${port}/ui/`);
  assert.equal(page.status, 200);
  assert.doesNotMatch(await page.text(), /Edited/);
  assert.ok((await fetch(`http://localhost:${port}/metrics`)).ok);
});

test('a fresh clone runs tests despite a type error, and names the TypeScript line of a failure', {
  skip,
}, async () => {
  const file = 'packages/wal/test/added.test.ts';
  const lines = ["import { test } from 'node:test';", 'interface Unused {}', "const count: number = 'one';", ''];
  writeFileSync(at(file), `${lines.join('\n')}test('fails', () => {\n  throw new Error(count);\n});\n`);
  const { code, text } = await node('tools/tasks/main.mjs', 'test', file);
  assert.equal(code, 1);
  assert.match(text, /packages\/wal\/test\/added\.test\.ts:5:/);
  assert.doesNotMatch(text, /installing|bundling/);

  rmSync(at(file));
  await task('test', 'wal/test/identity');
  assert.equal(existsSync(at('packages/wal/dist/test/added.test.js')), false);
});

test('a fresh clone names the file and line of a syntax error', { skip }, async () => {
  const undo = edit(VERSION_SOURCE, (text) => `\n\nconst = 1;\n${text}`);
  for (const args of [['build-programs'], ['test', 'wal/test/identity']]) {
    const { code, text } = await node('tools/tasks/main.mjs', ...args);
    assert.notEqual(code, 0);
    assert.match(text, /server\/src\/common\/version\.ts[:(]3\b/);
  }
  undo();
});

test('a fresh clone never runs stale programs, even if the changed file is older than they are', { skip }, async () => {
  await task('build-programs');
  edit(VERSION_SOURCE, (text) => text.replace(/(?<=QUORATE_VERSION: string = ')[^']+/, '9.9.9'));
  utimesSync(at(VERSION_SOURCE), 1, 1);

  await task('test', 'wal/test/identity');
  assert.equal(existsSync(at(PROGRAM)), false);
  await task('build-programs');
  assert.equal((await node(PROGRAM, '--version')).text, '9.9.9\n');
});

test('a fresh clone repairs an interrupted install, and follows a changed lockfile without rewriting it', {
  skip,
}, async () => {
  // A stand-in for npm begins to unpack a package, and is killed.
  mkdirSync(at('dying'));
  const script = `#!/bin/sh\nmkdir -p node_modules/@types/express-session\ncp '${ROOT}/${HALF_UNPACKED}/package.json' ${HALF_UNPACKED}\nkill -9 $$\n`;
  writeFileSync(at('dying/npm'), script, { mode: 0o755 });
  const PATH = `${at('dying')}${path.delimiter}${process.env['PATH']}`;
  assert.notEqual(
    spawnSync(process.execPath, ['tools/tasks/main.mjs', 'package'], { cwd, env: { ...env, PATH } }).status,
    0,
  );
  assert.ok(existsSync(at(HALF_UNPACKED)));

  assert.match(await task('generate'), /^installing/);
  assert.equal(existsSync(at(HALF_UNPACKED)), false);

  // An interrupted `npm ci` leaves no list of packages.
  rmSync(at('node_modules/.package-lock.json'));
  rmSync(at('node_modules/commander/index.js'));
  assert.match(await task('generate'), /^installing/);
  assert.ok(existsSync(at('node_modules/commander/index.js')));

  appendFileSync(at('package-lock.json'), '\n');
  const lockfile = readFileSync(at('package-lock.json'), 'utf8');
  assert.match(await task('generate'), /^installing/);
  assert.equal(readFileSync(at('package-lock.json'), 'utf8'), lockfile);
  assert.equal(await task('generate'), '');
});

/** Runs a task with one changed variable. */
function taskWith(name: string, value: string): { code: number | null; text: string } {
  const args = ['tools/tasks/main.mjs', 'generate'];
  const retries = { npm_config_fetch_retries: '0', npm_config_cache: at('empty-cache') };
  const { status, stderr } = spawnSync(process.execPath, args, { cwd, env: { ...env, ...retries, [name]: value } });
  return { code: status, text: String(stderr) };
}

/** Returns a PATH whose npm is this shell script. */
function pathWithNpm(script: string): string {
  const folder = mkdtempSync(at('npm-'));
  writeFileSync(path.join(folder, 'npm'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return `${folder}${path.delimiter}${process.env['PATH']}`;
}

test('a failed install shows the error of npm and what to do, and is repeated by the next command', {
  skip,
}, async () => {
  const [closed] = await freePorts(1);
  const failures = [
    ['npm_config_registry', `http://127.0.0.1:${closed}/`, /npm error/],
    ['PATH', at('nowhere'), /spawn npm ENOENT/],
    ['PATH', pathWithNpm('echo npm error code ENOSPC >&2; exit 1'), /ENOSPC/],
    ['PATH', pathWithNpm('kill -9 $$'), /SIGKILL/],
    // npm 10 exits with 0 if it cannot reach the registry.
    ['PATH', pathWithNpm('mkdir -p node_modules/rolldown'), /exit: 0/],
  ] as const;

  rmSync(at('node_modules'), { recursive: true });
  for (const [name, value, expected] of failures) {
    const { code, text } = taskWith(name, value);
    assert.equal(code, 1, text);
    assert.match(text, expected);
    assert.match(text, /^npm has not installed every package .*repeat the command.*\n$/m);
  }
  assert.match(await task('generate'), /^installing/);
  assert.equal(await task('generate'), '');
});

test('the lock of an interrupted install lasts until its npm has ended', { skip }, async () => {
  const undo = edit('package-lock.json', (text) => `${text}\n`);
  const PATH = pathWithNpm("trap 'sleep 0.3; : > ended; exit 1' INT; : > started; while :; do sleep 0.05; done");
  const child = spawn(process.execPath, ['tools/tasks/main.mjs', 'generate'], { cwd, env: { ...env, PATH } });
  await waitUntil(() => existsSync(at('started')));
  child.kill('SIGINT');
  await once(child, 'exit');
  assert.ok(existsSync(at('ended')));

  undo();
  assert.match(await task('generate'), /^installing/);
});

test("a clone repairs a damaged bundler and lost outputs, whatever the user's .npmrc says", {
  skip,
}, async () => {
  writeFileSync(at('.npmrc'), 'allow-scripts=esbuild\nengine-strict=true\nomit=optional\npackage-lock=false\n');
  const nativePart = readdirSync(at('node_modules/@rolldown')).find((name) => name.startsWith('binding-'));
  rmSync(at(`node_modules/@rolldown/${nativePart}`), { recursive: true });
  assert.match((await node('tools/tasks/main.mjs', 'start')).text, /The bundler does not load.*Repeat the command/);
  const { stderr } = await promisify(execFile)('npm', ['run', 'generate'], { cwd, env });
  assert.match(stderr, /^installing/m);
  assert.ok(existsSync(at(`node_modules/@rolldown/${nativePart}`)));
  rmSync(at('.npmrc'));

  await task('build-programs');
  const chunk = readFileSync(at('.build/programs.files'), 'utf8')
    .split('\n')
    .find((name) => !name.startsWith('quorate'));
  for (const file of ['packages/proto/src/common/tables.generated.ts', `${path.dirname(PROGRAM)}/${chunk}`]) {
    rmSync(at(file));
    await task('build-programs');
    assert.ok(existsSync(at(file)), file);
  }
});

test('a clone without the compiler tells `npm link` to build the package first', { skip }, async () => {
  const { code, text } = await node('tools/tasks/main.mjs', 'prepare');
  assert.equal(code, 1);
  assert.match(text, /^This clone of Quorate is not built yet\. Run `npm run package` in .* first\.\n$/);
});

test('a build on a Node.js that the bundler does not support names the version that it needs', { skip }, async () => {
  const preload = "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'22.11.0'})";
  const { code, text } = await node('--import', preload, 'tools/tasks/main.mjs', 'generate');
  assert.equal(code, 1);
  assert.match(text, /requires Node\.js .*>=22\.12/);
});

test("a compile after a checkout removes the type checker's records, which describe other output", {
  skip,
}, async () => {
  writeFileSync(at('packages/wal/dist/src.tsbuildinfo'), '{}');
  utimesSync(at('tools/tasks/compile.mjs'), 1, 1);
  await task('test', 'wal/test/identity');
  assert.equal(existsSync(at('packages/wal/dist/src.tsbuildinfo')), false);
});
