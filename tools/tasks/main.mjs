/**
 * The tasks behind npm's scripts and the Makefile: `node tools/tasks/main.mjs TASK [ARGUMENT...]`. They need only
 * Node.js.
 */
import { fileURLToPath } from 'node:url';
import { bundle, compile, generate, install, node, TSC } from './steps.mjs';

const PRODUCT = 'tools/tsconfig.product.json';
const SITE = 'tools/site';

function buildProduct() {
  install();
  console.error('building Quorate; the first time takes up to a minute');
  compile(PRODUCT);
  bundle();
}

function compileAll() {
  install();
  console.error('building Quorate and its tests; the first time takes a minute or two');
  compile('.');
}

function build() {
  compileAll();
  bundle();
}

function buildSite() {
  install();
  install(SITE);
  console.error(`building the manual's site into ${SITE}/dist/site; this takes a minute or two`);
  node(TSC, '-p', SITE);
  node(`${SITE}/dist/code/site/main.js`);
}

function check() {
  build();
  console.error('checking formatting, lint, types, layout, links and generated files');
  node('node_modules/@biomejs/biome/bin/biome', 'ci', '--colors=off', '.');
  node('node_modules/oxlint/bin/oxlint', '--type-aware', '--deny-warnings');
  node(TSC, '-p', 'examples');
  node('tools/dist/check.js');
  node('tools/dist/reference/main.js', '--check');
}

/** @type {Readonly<Record<string, () => void | Promise<void>>>} */
const TASKS = {
  install,
  generate,
  build,
  'build-product': buildProduct,
  check,
  // The cluster and the test runner are imported, so that they get this process's signals and remaining arguments.
  async start() {
    buildProduct();
    console.error('starting the members');
    await import('../dist/cluster.js');
  },
  async test() {
    compileAll();
    await import('../dist/run-tests.js');
  },
  async docs() {
    buildSite();
    await import('../site/dist/code/site/serve.js');
  },
  package() {
    build();
    console.error('making the package');
    node('tools/dist/assemble.js');
    node('tools/dist/pack.js');
  },
  // npm runs this task after it has installed the dependencies, as in an install from a git URL.
  prepare() {
    compile(PRODUCT);
    bundle();
    node('tools/dist/assemble.js');
  },
};

const [name = ''] = process.argv.splice(2, 1);
if (!Object.hasOwn(TASKS, name)) {
  console.error(`name one of these tasks: ${Object.keys(TASKS).join(', ')}`);
  process.exit(2);
}
process.chdir(fileURLToPath(new URL('../..', import.meta.url)));
await TASKS[name]?.();
