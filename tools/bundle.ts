/**
 * Bundles the programs `quorate` and `quorate-etcd` and the libraries into a few files. Node.js takes about a
 * millisecond to load each of the 300 modules, so programs start much faster from bundles
 * (docs/internals/decisions/0018).
 *
 * Only this repository's packages are bundled. Third-party dependencies stay outside the bundles, so that they keep
 * their licences and get their own updates. Modules that are loaded on demand, such as the simulator, stay in separate
 * files. Nothing is minified here, so stack traces show the original names. Comments are removed, because V8 keeps a
 * script's whole text in memory.
 *
 * The web page is the exception: it runs in browsers, so page.ts bundles it with its libraries, whose licences go
 * beside the programs.
 *
 * The programs get their own copy of the code, which is tuned for V8: constants are inlined, and private members become
 * ordinary properties (plain-members.ts).
 *
 * Up-to-date bundles are not rewritten, because a member may be loading them at that moment: `make run1`, `make run2`
 * and `make run3` may run at the same time.
 *
 * With `--remove-stale`, stale programs and libraries are removed instead of rebuilt (tests/bundles.ts).
 */
import { copyFileSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { InputOptions, Plugin, SourceDescription } from 'rolldown';
import { mergingChunks } from './chunks.js';
import { isDependency, packagesWith } from './files.js';
import { LIBRARIES } from './libraries.js';
import { buildPage, PAGE_INPUTS, PAGE_LICENSES, PAGE_MODULE } from './page.js';
import { MAP_OPTIONS, SOURCE_MAPS } from './source-maps.js';

const SELF = fileURLToPath(import.meta.url);
const PACKAGES = path.join(path.dirname(SELF), '..', '..', 'packages');
const CLI = path.join(PACKAGES, 'cli', 'dist', 'src');
/**
 * The directory of the bundles. Scripts that run a checkout, and benchmarks that compare two checkouts, rely on this
 * path.
 */
const PROGRAMS = path.join(PACKAGES, 'server', 'dist', 'programs');
const PROGRAM_ENTRIES = {
  quorate: path.join(CLI, 'bin.js'),
  'quorate-etcd': path.join(CLI, 'etcd-bin.js'),
};
/**
 * The modules that the server and the most common commands load on demand. Each of them loads only the code that it
 * needs.
 */
const LAZY_PROGRAM_ENTRIES = [
  ...[
    'program',
    'etcd-command/command',
    'serve/run-program',
    'serve/serve',
    'keys/keys',
    'keys/listing',
    'cluster/status',
    'connection/http',
    'keys/lock-commands',
    'users/users',
    'certificates/certificates',
    'backup/bucket-commands',
    'backup/snapshot',
    'undo/undo',
  ].map((name) => path.join(CLI, `${name}.js`)),
  path.join(PACKAGES, 'server', 'dist', 'src', 'startup', 'defaults.js'),
];
const LICENSES = 'web-page-licenses.txt';
const LIBRARY_ENTRIES = Object.fromEntries(LIBRARIES.map(({ name, module }) => [name, path.join(PACKAGES, module)]));
const ENTRY_FILES = Object.keys({ ...PROGRAM_ENTRIES, ...LIBRARY_ENTRIES }).map((name) =>
  path.join(PROGRAMS, `${name}.js`),
);

function modifiedMs(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function newestMs(folder: string): number {
  const times = readdirSync(folder, { withFileTypes: true }).map((entry) => {
    const at = path.join(folder, entry.name);
    return entry.isDirectory() ? newestMs(at) : modifiedMs(at);
  });
  return Math.max(0, ...times);
}

function isPageUpToDate(): boolean {
  const tool = modifiedMs(path.join(path.dirname(SELF), 'page.js'));
  return modifiedMs(PAGE_MODULE) > Math.max(tool, ...PAGE_INPUTS.map(newestMs));
}

function isUpToDate(): boolean {
  const shipped = packagesWith('src').filter((name) => name !== 'testkit');
  const inputs = shipped.map((name) => newestMs(path.join(PACKAGES, name, 'dist', 'src')));
  const tools = [
    SELF,
    PAGE_MODULE,
    ...['chunks.js', 'libraries.js', 'plain-members.js', 'source-maps.js'].map((name) =>
      path.join(path.dirname(SELF), name),
    ),
  ].map(modifiedMs);
  return Math.min(...ENTRY_FILES.map(modifiedMs)) > Math.max(...tools, ...inputs);
}

/**
 * Copies each CommonJS module instead of bundling it, and adds its name to `copied`. In an ES module, its require()
 * would become a call of createRequire(), which the bundlers of applications cannot follow.
 */
function keepingCommonJs(copied: Set<string>): Plugin {
  const handler = (source: string, importer = ''): { id: string; external: true } => {
    const name = path.basename(source);
    mkdirSync(PROGRAMS, { recursive: true });
    copyFileSync(path.join(path.dirname(importer), source), path.join(PROGRAMS, name));
    copied.add(name);
    return { id: `./${name}`, external: true };
  };
  return { name: 'keep-commonjs', resolveId: { filter: { id: /\.cjs$/ }, handler } };
}

/**
 * Escapes all characters outside ASCII. One of them would make V8 decode the whole file slowly, and keep it at two
 * bytes per character.
 */
const ASCII_ONLY: Plugin = {
  name: 'ascii-only',
  generateBundle(_options, files) {
    for (const file of Object.values(files)) {
      if (file.type !== 'chunk') continue;
      file.code = file.code.replaceAll(
        /[\u0080-\uffff]/g,
        (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
      );
    }
  },
};

/** Writes one bundle, and returns the names of its files. */
async function write(options: InputOptions, lazyEntries: readonly string[] = []): Promise<readonly string[]> {
  // Import late: rolldown takes a quarter of a second to load.
  const { rolldown } = await import('rolldown');

  const copied = new Set<string>();
  const build = await rolldown({
    ...options,
    platform: 'node',
    // The merging requires this mode. It adds no export, which public-api.slow.test.ts checks.
    preserveEntrySignatures: 'allow-extension',
    external: isDependency,
    makeAbsoluteExternalsRelative: false,
    plugins: [SOURCE_MAPS, options.plugins, keepingCommonJs(copied), ASCII_ONLY],
  });

  const merging = mergingChunks(await build.generate(), lazyEntries);
  const { output } = await build.write({ dir: PROGRAMS, format: 'esm', comments: false, ...merging, ...MAP_OPTIONS });
  await build.close();
  return [...output.map(({ fileName }) => fileName), ...copied];
}

async function bundle(): Promise<void> {
  const { withPlainMembers } = await import('./plain-members.js');
  // The rewriting keeps every line where it is, so the compiler's map still fits.
  const handler = (code: string, file: string): SourceDescription => ({
    code: withPlainMembers(code, file),
    map: null,
  });

  const programs = await write(
    {
      input: PROGRAM_ENTRIES,
      optimization: { inlineConst: { mode: 'all', pass: 3 } },
      plugins: [{ name: 'plain-members', transform: { filter: { code: 'this.#' }, handler } }],
    },
    LAZY_PROGRAM_ENTRIES,
  );

  const written = new Set([LICENSES, ...programs, ...(await write({ input: LIBRARY_ENTRIES }))]);
  copyFileSync(PAGE_LICENSES, path.join(PROGRAMS, LICENSES));
  for (const name of readdirSync(PROGRAMS)) if (!written.has(name)) rmSync(path.join(PROGRAMS, name));
}

if (!isPageUpToDate()) await buildPage();
if (!isUpToDate()) {
  if (process.argv.includes('--remove-stale')) {
    for (const file of ENTRY_FILES) rmSync(file, { force: true });
  } else await bundle();
}
