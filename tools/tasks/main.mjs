/**
 * The tasks behind npm's scripts and the Makefile: `node tools/tasks/main.mjs TASK [ARGUMENT...]`. They are JavaScript,
 * because they run before anything is installed.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundle, keepForMembers } from './bundles.mjs';
import { checkTypes, compile, generate, runnable, TSC } from './compile.mjs';
import { install, installApart, requirePackageTools } from './install.mjs';
import { node, step, timed } from './step.mjs';

const SITE = 'tools/site';
const LINTERS = 'tools/linters';
const BIOME = `${LINTERS}/node_modules/@biomejs/biome/bin/biome`;
/** The projects whose declarations the package has. They refer to all its other code. */
const SHIPPED = ['adapters', 'cli', 'library'].map((name) => `packages/${name}/src`);

async function buildPrograms() {
  await install('bundler');
  await generate();
  await bundle('page', 'programs');
  keepForMembers();
}

async function compileAll() {
  await generate();
  await compile('packages', 'tools', 'bench');
}

async function build() {
  await install('slow-tests');
  await compileAll();
  await checkTypes('.');
  await bundle('page', 'programs', 'libraries');
}

async function assemble() {
  await generate();
  await compile('tools');
  await checkTypes(...SHIPPED);
  await bundle('page', 'programs', 'libraries');
  await step(
    'assembling the package',
    () => true,
    () => void node('tools/dist/assemble.js'),
  );
}

/** @type {Readonly<Record<string, () => void | Promise<void>>>} */
const TASKS = {
  build,
  'build-programs': buildPrograms,
  async generate() {
    await install('bundler');
    await generate();
  },
  // The cluster and the test runner are imported, so that they get this process's signals and remaining arguments.
  async start() {
    await buildPrograms();
    await import(pathToFileURL(await runnable('tools/cluster.ts')).href);
  },
  async test() {
    await install('quick-tests');
    await compileAll();
    await import('../dist/run-tests.js');
  },
  // The test runner asks for what its files need (tests/needs.ts).
  async 'prepare-tests'() {
    if (process.argv.includes('slow-tests')) await install('slow-tests');
    if (process.argv.includes('declarations')) await checkTypes(...SHIPPED);
    if (process.argv.includes('bundles')) await bundle('page', 'programs', 'libraries');
    else await (process.argv.includes('slow-tests') ? bundle('page') : bundle());
  },
  async check() {
    await build();
    await installApart(LINTERS, 'the linters');
    await timed('checking the formatting', () => void node(BIOME, 'ci', '--colors=off', '.'));
    await timed('linting', () => {
      process.env['OXLINT_TSGOLINT_PATH'] =
        `${LINTERS}/node_modules/.bin/tsgolint${process.platform === 'win32' ? '.cmd' : ''}`;
      node(`${LINTERS}/node_modules/oxlint/bin/oxlint`, '--type-aware', '--deny-warnings');
    });
    await timed("checking the examples' types", () => {
      node(TSC, '-p', 'examples');
      // The programs in JavaScript may leave a parameter without a type, but those in TypeScript may not.
      node(TSC, '-p', 'examples/tsconfig.typed.json');
    });
    await timed('checking imports, names and links', () => void node('tools/dist/check.js'));
    await timed('checking the generated files', () => void node('tools/dist/reference/main.js', '--check'));
  },
  async format() {
    await installApart(LINTERS, 'the linters');
    await timed('formatting', () => void node(BIOME, 'check', '--write', '.'));
  },
  async docs() {
    await install('declarations');
    await installApart(SITE, "the site's generator");
    await timed(`building the manual's site into ${SITE}/dist/site, for a minute or two`, () => {
      node(TSC, '-p', SITE);
      node(`${SITE}/dist/code/site/main.js`);
    });
    await import('../site/dist/code/site/serve.js');
  },
  async package() {
    await install('declarations');
    await assemble();
    let archive = '';
    await timed('packing', () => void (archive = node('tools/dist/pack.js')));
    process.stdout.write(archive);
  },
  // npm runs this task after it has installed the dependencies, as in an install from a git URL. For `npm link` and
  // `npm install ../clone`, it installs none.
  async prepare() {
    requirePackageTools();
    await assemble();
  },
};

// The bundler needs these versions.
const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
const isSupported = [...engines.node.matchAll(/(\^|>=)(\d+)\.(\d+)/g)].some(([, kind, first, second]) =>
  major === Number(first) ? minor >= Number(second) : kind === '>=' && major > Number(first),
);
if (!isSupported) {
  console.error(`Building Quorate requires Node.js ${engines.node}; this is ${process.version}`);
  process.exit(1);
}

// Yarn's Plug'n'Play hides node_modules, where the tasks install their tools.
if (process.versions['pnp'] !== undefined) {
  console.error('A clone of Quorate is built with npm: repeat the command with `npm run` instead of `yarn`.');
  process.exit(1);
}

const [name = ''] = process.argv.splice(2, 1);
if (!Object.hasOwn(TASKS, name)) {
  console.error(`name one of these tasks: ${Object.keys(TASKS).join(', ')}`);
  process.exit(2);
}
process.chdir(fileURLToPath(new URL('../..', import.meta.url)));
await TASKS[name]?.();
