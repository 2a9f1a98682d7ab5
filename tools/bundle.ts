/**
 * Bundles the programs `quorate` and `quorate-etcd` and the libraries into a few files. Node.js takes about a
 * millisecond to load each of the 300 modules, so programs start much faster from bundles
 * (docs/internals/decisions/programs-in-few-files.md).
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
 * The bundler reads the TypeScript itself. The arguments name what to build: `page`, `programs` or `libraries`.
 * tasks/bundles.mjs decides that.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type InputOptions, type OutputOptions, type Plugin, type ResolvedId, rolldown } from 'rolldown';
import { transformSync } from 'rolldown/utils';
import { bundleListOf, PROGRAMS } from './bundle-files.js';
import { mergingChunks } from './chunks.js';
import { isDependency, ROOT } from './files.js';
import { LIBRARIES } from './libraries.js';
import { buildPage, PAGE_LICENSES, PAGE_MODULE, READING_SOURCES } from './page.js';
import { withPlainMembers } from './plain-members.js';

const PACKAGES = path.join(ROOT, 'packages');
const CLI = path.join(PACKAGES, 'cli', 'src');
const PROGRAM_ENTRIES = {
  quorate: path.join(CLI, 'bin.ts'),
  'quorate-etcd': path.join(CLI, 'etcd-bin.ts'),
};
/**
 * The modules that the server and the most common commands load on demand. Each of them loads only the code that it
 * needs. `program` must come first (chunks.ts).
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
    'queue/changes',
    'queue/reports',
    'users/users',
    'certificates/certificates',
    'backup/bucket-commands',
    'backup/snapshot',
    'undo/undo',
  ].map((name) => path.join(CLI, `${name}.ts`)),
  path.join(PACKAGES, 'server', 'src', 'startup', 'defaults.ts'),
];
const LICENSES = 'web-page-licenses.txt';
const LIBRARY_ENTRIES = Object.fromEntries(LIBRARIES.map(({ name, module }) => [name, sourceOf(module)]));
/**
 * The maps hold no text. A source has its path in the repository, below the root of the installed package:
 * `node_modules/quorate/packages/api/src/store.ts`.
 */
const MAP_OPTIONS: OutputOptions = {
  sourcemap: true,
  sourcemapExcludeSources: true,
  sourcemapPathTransform: (source, map) =>
    `../../${path.relative(ROOT, path.resolve(path.dirname(map), source)).replaceAll(path.sep, '/')}`,
};

const wanted = new Set(process.argv.slice(2));
const pageBuilt = wanted.has('page') ? buildPage() : undefined;

/** Returns the source of a compiled module, whose path or URL ends like `api/dist/src/index.js`. */
function sourceOf(compiled: string): string {
  return path.join(PACKAGES, compiled.replace(/^(?:.*\/)?([^/]+)\/dist\/(src\/.+)\.js$/, '$1/$2.ts'));
}

/** Leads an import of one of our packages to its source. The page is built meanwhile, because that is slow. */
const OWN_PACKAGES: Plugin = {
  name: 'own-packages',
  resolveId: {
    filter: { id: /^@quorate\// },
    async handler(specifier) {
      if (specifier === '@quorate/ui/files') return (await pageBuilt, PAGE_MODULE);
      // The bundler's own resolution also reads `sideEffects` in the package's manifest.
      if (!resolved.has(specifier)) resolved.set(specifier, this.resolve(sourceOf(import.meta.resolve(specifier))));
      return await resolved.get(specifier);
    },
  },
};
const resolved = new Map<string, Promise<ResolvedId | null>>();

/**
 * Compiles each CommonJS module instead of bundling it, and adds its name to `copied`. In an ES module, its require()
 * would become a call of createRequire(), which the bundlers of applications cannot follow.
 */
function keepingCommonJs(copied: Set<string>): Plugin {
  const handler = (source: string, importer = ''): { id: string; external: true } => {
    const name = path.basename(source);
    if (!copied.has(name)) {
      const file = path.join(path.dirname(importer), source.replace(/js$/, 'ts'));
      const { code, errors } = transformSync(file, readFileSync(file, 'utf8'), { tsconfig: false });
      if (errors.length > 0) throw errors[0] as Error;
      // The compiler marks a file with imports of types as an ES module.
      writeFileSync(path.join(PROGRAMS, name), `'use strict';\n${code.replace(/^export \{\};\n/m, '')}`);
      copied.add(name);
    }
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

/**
 * Takes Node.js's own modules from process.getBuiltinModule(). An import runs every getter of such a module, and so
 * loads parts that no command needs: `node:util` loads the worker threads, and `node:fs` loads readline.
 */
function withoutBuiltinImports(code: string): string {
  return code.replaceAll(/^import (?:(\w[\w$]*),? )?(?:(\{.*\}) )?from ("node:.+");$/gm, (_line, whole, names, id) => {
    const targets = [whole, names?.replaceAll(' as ', ': ')].filter((target) => target !== undefined);
    return `const ${targets.map((target) => `${target} = process.getBuiltinModule(${id})`).join(', ')};`;
  });
}

/** Writes one bundle, and lists its files. */
async function write(kind: string, options: InputOptions, lazyEntries: readonly string[] = []): Promise<void> {
  const copied = new Set([LICENSES]);
  const buildWith = (plugins: InputOptions['plugins']): ReturnType<typeof rolldown> =>
    rolldown({
      ...options,
      ...READING_SOURCES,
      platform: 'node',
      // The merging requires this mode. It adds no export, which public-api.slow.test.ts checks.
      preserveEntrySignatures: 'allow-extension',
      external: isDependency,
      makeAbsoluteExternalsRelative: false,
      plugins: [OWN_PACKAGES, keepingCommonJs(copied), plugins],
    });
  mkdirSync(PROGRAMS, { recursive: true });

  // The first pass only finds out which modules each entry point loads.
  const trial = await buildWith([]);
  const merging = mergingChunks(await trial.generate({ comments: false }), lazyEntries);
  const build = await buildWith([options.plugins, ASCII_ONLY]);
  // An application's bundler needs the annotations of pure calls to drop the code that it does not use.
  const comments = kind === 'libraries' && { annotation: true, jsdoc: false, legal: false };
  const { output } = await build.write({ dir: PROGRAMS, format: 'esm', comments, ...merging, ...MAP_OPTIONS });
  await Promise.all([trial.close(), build.close()]);

  copyFileSync(PAGE_LICENSES, path.join(PROGRAMS, LICENSES));
  const entries = Object.keys(options.input ?? {}).map((name) => `${name}.js`);
  writeFileSync(bundleListOf(`${kind}-entries`), entries.join('\n'));
  writeFileSync(bundleListOf(kind), [...output.map(({ fileName }) => fileName), ...copied].join('\n'));
}

const PROGRAM_OPTIONS: InputOptions = {
  input: PROGRAM_ENTRIES,
  optimization: { inlineConst: { mode: 'all', pass: 3 } },
  // The rewriting keeps every line where it is, so the map still fits.
  plugins: [
    {
      name: 'plain-members',
      renderChunk: (code, { fileName }) => ({
        code: withoutBuiltinImports(withPlainMembers(code, fileName)),
        map: null,
      }),
    },
  ],
};

try {
  await Promise.all([
    pageBuilt,
    wanted.has('programs') && write('programs', PROGRAM_OPTIONS, LAZY_PROGRAM_ENTRIES),
    wanted.has('libraries') && write('libraries', { input: LIBRARY_ENTRIES }),
  ]);
} catch (error) {
  // The message of a syntax error names its file and line. The bundler's stack would only hide that.
  console.error((error as Error).message);
  process.exit(1);
}
