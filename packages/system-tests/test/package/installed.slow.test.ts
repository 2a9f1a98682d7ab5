/** Tests the `quorate` package as users get it: packed from a fresh clone and installed outside this repository. */

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { builtinModules, createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { entryPoints, installerEnvironment, ProcessCluster, shareOf, WORKSPACES } from '@quorate/testkit';
import { loadDeclarations, programExportingResults } from './exported-results.js';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
const INSTALL_MS_MAX = 300_000;
/** Matches the static and dynamic imports in the bundler's output. */
const IMPORTS = /(?:^(?:import|export)\b[^"\n]*|\bimport\()"([^"\n]+)"/gm;
const REQUIRES = /\brequire\("([^"\n]+)"\)/g;

let folder = '';
let archive = '';

async function run(program: string, args: readonly string[], cwd: string): Promise<string> {
  const shell = process.platform === 'win32';
  const { stdout } = await promisify(execFile)(program, args, {
    cwd,
    shell,
    env: installerEnvironment(),
    timeout: INSTALL_MS_MAX,
  });
  return stdout;
}

/**
 * Returns the path of a program in node_modules/.bin. Tests run it directly, because npx would add half a second to
 * each call.
 */
function linked(at: string, name: string): string {
  return path.join(at, 'node_modules', '.bin', process.platform === 'win32' ? `${name}.cmd` : name);
}

/** Installs a package with `npm install` in a new, empty directory. */
async function install(name: string, what: string): Promise<string> {
  const at = path.join(folder, name);
  mkdirSync(at);
  writeFileSync(path.join(at, 'package.json'), '{ "private": true }\n');
  await run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', what], at);
  return at;
}

/**
 * Fills a cloned repository's node_modules with symlinks to this repository's third-party packages.
 *
 * The @quorate packages must resolve to the clone's own code instead. Their symlinks are relative, so copying them
 * unchanged achieves that.
 */
function linkModules(to: string): void {
  const from = path.join(ROOT, 'node_modules');
  mkdirSync(to);
  for (const name of readdirSync(from)) {
    if (name === '@quorate') {
      cpSync(path.join(from, name), path.join(to, name), { recursive: true, verbatimSymlinks: true });
    } else symlinkSync(path.join(from, name), path.join(to, name));
  }
}

/**
 * Gives each unchanged config file in the clone the modification time of its original. Otherwise the config files would
 * be newer than the build output, and the compiler would rebuild everything.
 */
async function ageSettings(clone: string): Promise<void> {
  const listed = await run('git', ['ls-files', '*tsconfig*.json', '*package.json'], clone);
  for (const name of listed.trim().split('\n')) {
    const [original, copy] = [path.join(ROOT, name), path.join(clone, name)];
    if (!existsSync(original) || !readFileSync(original).equals(readFileSync(copy))) continue;
    const { atime, mtime } = statSync(original);
    utimesSync(copy, atime, mtime);
  }
}

/**
 * Returns the path of a fresh clone, so that uncommitted files cannot hide a failure. Outside a git repository, returns
 * ROOT.
 */
async function sources(): Promise<string> {
  if (!existsSync(path.join(ROOT, '.git'))) return ROOT;
  const clone = path.join(folder, 'clone');
  await run('git', ['clone', '--quiet', '--depth', '1', pathToFileURL(ROOT).href, clone], folder);
  linkModules(path.join(clone, 'node_modules'));
  // Reuse this repository's build output in the clone. Checking that the output is up to date is much faster than
  // recompiling.
  for (const name of ['tools', ...WORKSPACES]) {
    cpSync(path.join(ROOT, name, 'dist'), path.join(clone, name, 'dist'), {
      recursive: true,
      preserveTimestamps: true,
      filter: (source) => path.basename(source) !== 'test',
    });
  }
  await ageSettings(clone);
  return clone;
}

before(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-installed-'));
  const at = await sources();
  // Imitate an install from a git URL, in which npm runs the `prepare` script.
  await run('npm', ['run', 'prepare'], at);
  archive = (await run(process.execPath, [path.join(at, 'tools', 'dist', 'pack.js')], at)).trim();
  await install('user', archive);
});

after(() => rmSync(folder, { recursive: true, force: true }));

function program(user: string, name: string): string {
  return path.join(folder, user, 'node_modules', 'quorate', 'dist', 'programs', `${name}.js`);
}

test('both installed executables print their version, and the simulator runs', async () => {
  for (const name of ['quorate', 'quorate-etcd']) {
    const shown = await run(linked(path.join(folder, 'user'), name), ['--version'], folder);
    assert.match(shown, /\d+\.\d+\.\d+/, name);
  }
  const simulated = await run(process.execPath, [program('user', 'quorate'), 'simulate', '--seed', '1'], folder);
  assert.match(simulated, /\b0 failed\b/);
});

test('the README example runs as an ES module and with require()', async () => {
  const readme = readFileSync(path.join(ROOT, 'README.md'), 'utf8');
  const [, imports = '', rest = ''] = /```js\n((?:import .*;\n)+)([^`]*)```/.exec(readme) ?? [];
  const required = imports.replace(/import (\{.*\}) from ('.*');/g, 'const $1 = require($2);');
  const at = path.join(folder, 'user');
  writeFileSync(path.join(at, 'modern.mjs'), imports + rest);
  writeFileSync(path.join(at, 'old.cjs'), `${required}(async () => {${rest}})();`);
  for (const file of ['modern.mjs', 'old.cjs']) assert.equal(await run(process.execPath, [file], at), 'hello\n', file);
});

test('import and require() return the same classes, and the package loads without require(esm) support', async () => {
  const at = path.join(folder, 'user');
  const script = `const manifest = require('quorate/package.json');
    const leftOut = ['package.json', 'socket.io', ...Object.keys(manifest.peerDependencies)];
    const entries = ${JSON.stringify(entryPoints())}.filter((entry) => !leftOut.includes(entry.slice(2))).map((entry) => 'quorate' + entry.slice(1));
    Promise.all(entries.map(async (entry) => {
      const [required, imported] = [require(entry), await import(entry)];
      for (const name of Object.keys(imported)) {
        if (process.features.require_module ? required[name] !== imported[name] : !(name in required)) console.log(entry, name);
      }
    })).then(async () => {
      const store = (await import('quorate/testing')).testStore();
      const error = await store.kv.put('a', 'b', { lease: 7n }).catch((thrown) => thrown);
      console.log(error instanceof require('quorate').StoreError, error instanceof require('quorate/client').StoreError);
    });`;
  writeFileSync(path.join(at, 'both.cjs'), script);
  for (const flags of [[], ['--no-experimental-require-module']]) {
    assert.equal(await run(process.execPath, [...flags, 'both.cjs'], at), 'true true\n', flags.join());
  }
});

test('quorate/socket.io loads with import and require() once its optional peer dependency is installed', async (t) => {
  const at = path.join(folder, 'user');
  const peer = path.join(at, 'node_modules', 'socket.io-adapter');
  assert.equal(existsSync(peer), false);
  symlinkSync(path.join(ROOT, 'node_modules', 'socket.io-adapter'), peer);
  t.after(() => rmSync(peer, { recursive: true }));

  const script = `const required = require('quorate/socket.io');
    import('quorate/socket.io').then((imported) => console.log(typeof required.createAdapter, typeof imported.createAdapter));`;
  for (const flags of [[], ['--no-experimental-require-module']]) {
    assert.equal(await run(process.execPath, [...flags, '-e', script], at), 'function function\n');
  }
});

test('an option that requires the AWS SDK reports an error when the SDK is not installed', async () => {
  const at = path.join(folder, 'user');
  // With the package, the script below would look for real credentials.
  await assert.rejects(run(process.execPath, ['-e', "require.resolve('@aws-sdk/credential-provider-node')"], at));
  const backup = { url: 's3://bucket/a', keyFile: 'none', s3: { endpoint: 'http://127.0.0.1:1', awsSdk: true } };
  const script = `require('quorate').open(${JSON.stringify({ dir: 'with-sdk', backup })}).catch(({ message }) => console.log(message))`;
  assert.match(await run(process.execPath, ['-e', script], at), /npm install @aws-sdk\/credential-provider-node/);
});

test('the package opens no file besides its entry points', () => {
  const { resolve } = createRequire(path.join(folder, 'user', 'program.js'));
  assert.match(resolve('quorate/keyv'), /keyv\.c?js$/);
  for (const name of ['quorate', 'index', 'browser', 'keyv.d', '../programs/quorate', 'dist/programs/quorate.js']) {
    assert.throws(() => resolve(`quorate/${name}`), name);
  }
});

test('every entry point resolves to the ES module for loaders that support require(esm)', () => {
  const { exports } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as {
    readonly exports: Readonly<Record<string, Partial<Record<string, Readonly<Record<string, string>>>>>>;
  };
  for (const [entry, { import: imported, require: required }] of Object.entries(exports)) {
    for (const condition of ['module-sync', 'module', 'bun']) {
      assert.equal(required?.[condition], imported?.['default'], `${entry} ${condition}`);
    }
  }
});

/** Returns those of the names that an entry point defines, with all the modules that it imports statically. */
function definedBy(entry: string, names: readonly string[]): string[] {
  const at = path.dirname(program('user', entry));
  const loaded = new Set([`./${entry}.js`]);
  let code = '';
  for (const name of loaded) {
    if (name.startsWith('node:')) continue;
    assert.match(name, /^\.\//);
    const source = readFileSync(path.join(at, name), 'utf8');
    code += source;
    for (const [statement, imported = ''] of source.matchAll(IMPORTS)) {
      if (!statement.startsWith('import(')) loaded.add(imported);
    }
  }
  return names.filter((name) => new RegExp(`\\b(?:var|class|function) ${name}\\b`).test(code));
}

test('importing the package does not load dependencies, the CLI or the etcd services', () => {
  assert.deepEqual(definedBy('index', ['MemberStore', 'EtcdEndpoint', 'programOf']), ['MemberStore']);
});

test("importing the client loads keepStore(), but none of a member's code", () => {
  assert.deepEqual(definedBy('client', ['keepStore', 'MemberStore', 'RunningMember']), ['keepStore']);
});

test('the client and a three-member cluster work together when run from the installed package', async () => {
  const cluster = await ProcessCluster.start({
    size: 3,
    command: () => [process.execPath, program('user', 'quorate'), 'serve'],
  });
  try {
    const at = path.join(folder, 'user');
    const script = `import { connect } from 'quorate/client';
      const store = await connect(${JSON.stringify(cluster.addresses())});
      await store.kv.put('a', 'b');
      console.log((await store.kv.get('a')).value.toString());
      await store.close();`;
    writeFileSync(path.join(at, 'client.mjs'), script);
    assert.equal(await run(process.execPath, ['client.mjs'], at), 'b\n');
  } finally {
    await cluster.stop();
  }
});

/** Splits a program at white space, and leaves out comments and addresses. */
function wordsOf(code: string): readonly string[] {
  return code.replaceAll(/\/\/.*|localhost:\d+/g, '').match(/\S+/g) ?? [];
}

test('"quorate dev" prints example commands that can be run as shown', async () => {
  const at = path.join(folder, 'user');
  const member = spawn(process.execPath, [program('user', 'quorate'), 'dev', '--port', '0'], {
    env: { ...process.env, TMPDIR: at },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let shown = '';
  for await (const text of member.stdout.setEncoding('utf8') as AsyncIterable<string>) {
    shown += text;
    if (shown.endsWith('.close();\n')) break;
  }
  const [, request = '', file = '', library = ''] =
    /In Node.js:\n([^]*?)\nIn a file such as (\S+),[^\n]*\n([^]*)/.exec(shown) ?? [];
  writeFileSync(path.join(at, 'request.mjs'), `const answer = ${request.trim()}\nconsole.log(answer.status);`);
  writeFileSync(path.join(at, file), library);
  assert.equal(await run(process.execPath, ['request.mjs'], at), '201\n', shown);
  assert.equal(await run(process.execPath, [file], at), 'hello\n', shown);
  const taught = readFileSync(path.join(ROOT, 'examples', 'connect.mjs'), 'utf8');
  assert.deepEqual(wordsOf(library), wordsOf(taught), 'the guide teaches another program');
  const ended = new Promise((resolve) => member.once('exit', resolve));
  member.kill('SIGINT');
  assert.equal(await ended, 0);
  assert.deepEqual(
    readdirSync(at).filter((name) => name.startsWith('quorate-dev')),
    [],
  );
});

/** The subset of the TypeScript 5 compiler API that this test uses. */
interface FormerCompiler {
  parseCommandLine(words: readonly string[]): { readonly options: object; readonly errors: readonly object[] };
  createProgram(files: readonly string[], options: object): { getSourceFiles(): { readonly fileName: string }[] };
  getPreEmitDiagnostics(program: object, file: object): readonly object[];
  createCompilerHost(options: object): object;
  formatDiagnostics(diagnostics: readonly object[], host: object): string;
}

/**
 * Type-checks a program and the installed packages with TypeScript 5, and returns the errors. To save time, the
 * built-in JavaScript and Node.js declarations are skipped. The compiler comes from the dependencies of `attw`.
 */
function errorsOfFormerCompiler(file: string, words: readonly string[]): string {
  const checks = createRequire(path.join(ROOT, 'node_modules', '@arethetypeswrong', 'core', 'package.json'));
  const compiler = checks('typescript') as FormerCompiler;
  const { options, errors } = compiler.parseCommandLine(words);
  const whole = compiler.createProgram([file], options);
  const own = whole.getSourceFiles().filter(({ fileName }) => fileName.includes(path.basename(folder)));
  assert.ok(own.some(({ fileName }) => fileName.includes('/node_modules/quorate/')));
  const found = own.flatMap((source) => compiler.getPreEmitDiagnostics(whole, source));
  return compiler.formatDiagnostics([...errors, ...found], compiler.createCompilerHost(options));
}

test('the type declarations accept correct annotations and uses of each recipe, and reject incorrect ones', async () => {
  const at = path.join(folder, 'user');
  const file = path.join(at, 'programs.ts');
  const programs = ['programs.ts', 'annotations.ts'];
  for (const name of programs) cpSync(path.join(ROOT, 'packages', 'api', 'test', 'typed', name), path.join(at, name));
  const types = ['--typeRoots', path.join(ROOT, 'node_modules', '@types'), '--types', 'node', '--skipDefaultLibCheck'];
  // Dependencies need esModuleInterop. Users are assumed to have this option, because `tsc --init` sets it.
  const options = ['--noEmit', '--strict', '--target', 'es2022', '--esModuleInterop', ...types];
  for (const [module, resolution] of [
    ['nodenext', 'nodenext'],
    ['esnext', 'bundler'],
  ] as const) {
    const words = [...options, '--module', module, '--moduleResolution', resolution, ...programs];
    // The compiler prints its errors to standard output.
    const shown = await run(linked(ROOT, 'tsc'), words, at).catch((error: unknown) =>
      String((error as { readonly stdout?: string }).stdout),
    );
    assert.equal(shown, '', resolution);
  }
  // Use TypeScript 5 for this check, because the project's own compiler no longer supports `node10` module resolution.
  assert.equal(errorsOfFormerCompiler(file, [...options, '--module', 'commonjs', '--moduleResolution', 'node10']), '');
});

test('a TypeScript project with default settings can export the result of any public API call', async (t) => {
  // The adapters' types need their libraries, which the other tests must not find.
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'));
  t.after(() => rmSync(path.join(folder, 'node_modules'), { recursive: true }));
  const at = path.join(folder, 'user', 'exporting');
  mkdirSync(at);
  await run(linked(ROOT, 'tsc'), ['--init'], at);

  const types = path.join(folder, 'user', 'node_modules', 'quorate', 'dist', 'types');
  const entries = readdirSync(types).map((file) => path.join(types, file));
  const whole = loadDeclarations(entries);

  for (const [turn, entry] of entries.entries()) {
    const name = path.basename(entry, '.d.ts');
    const specifier = { index: 'quorate', browser: 'quorate/client' }[name] ?? `quorate/${name}`;
    const source = programExportingResults(whole, specifier, entry);
    assert.match(source, /^(index|client|browser|testing)$/.test(name) ? /'channel'.*'subscribe'/ : /export const/);

    // Each program is compiled alone, because the compiler would borrow names from another entry point.
    for (const file of name === 'browser' ? ['browser.mts'] : shareOf([`${name}.mts`, `${name}.cts`], turn)) {
      const compilerOptions = {
        types: ['node'],
        customConditions: name === 'browser' ? ['browser'] : [],
        // This setting forbids `export` in CommonJS.
        verbatimModuleSyntax: file.endsWith('.mts'),
      };
      writeFileSync(path.join(at, file), source);
      writeFileSync(
        path.join(at, 'one.json'),
        JSON.stringify({ extends: './tsconfig.json', compilerOptions, files: [file] }),
      );
      await run(linked(ROOT, 'tsc'), ['-p', 'one.json'], at).catch((error: unknown) =>
        assert.fail((error as { readonly stdout: string }).stdout),
      );
    }
  }
});

test('the package tarball passes the publint and attw checks', async () => {
  await run(linked(ROOT, 'publint'), [archive, '--strict'], ROOT);
  await run(linked(ROOT, 'attw'), [archive, '--no-color', '--entrypoints', ...entryPoints()], ROOT);
});

test('the package imports only declared dependencies and Node.js built-ins', () => {
  const at = path.dirname(program('user', 'quorate'));
  const manifest = readFileSync(path.join(at, '..', '..', 'package.json'), 'utf8');
  const { dependencies, peerDependencies } = JSON.parse(manifest) as Readonly<Record<string, object>>;
  // The backup imports this package by a computed name, which bundlers leave alone.
  const imported = new Set(['@aws-sdk/credential-provider-node']);
  for (const file of readdirSync(at)) {
    const source = readFileSync(path.join(at, file), 'utf8');
    for (const [, name = ''] of source.matchAll(file.endsWith('.cjs') ? REQUIRES : IMPORTS)) {
      if (name.startsWith('./')) assert.ok(existsSync(path.join(at, name)), `${file} imports ${name}`);
      else if (!builtinModules.includes(name.replace(/^node:/, ''))) imported.add(name);
    }
  }
  assert.deepEqual([...imported].toSorted(), Object.keys({ ...dependencies, ...peerDependencies }).toSorted());
});
