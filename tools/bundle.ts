/**
 * Bundles the programs `quorate` and `quorate-etcd` and the libraries into a few files. Node.js takes about a millisecond to load each of
 * the 300 modules, so programs start much faster from bundles (docs/internals/decisions/0018).
 *
 * Only this repository's packages are bundled. Third-party dependencies stay outside the bundles, so that they keep their licences and get
 * their own updates. Modules that are loaded on demand, such as the simulator, stay in separate files. Nothing is minified, so stack
 * traces show the original names. Comments are removed, because V8 keeps a script's whole text in memory.
 *
 * The programs get their own copy of the code, which is tuned for V8: constants are inlined, and private members become ordinary
 * properties (plain-members.ts).
 *
 * Up-to-date bundles are not rewritten, because a member may be loading them at that moment: `make run1`, `make run2` and `make run3` may
 * run at the same time.
 */
import { readdirSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { InputOptions } from 'rolldown';
import { LIBRARIES } from './libraries.js';

const SELF = fileURLToPath(import.meta.url);
const PACKAGES = path.join(path.dirname(SELF), '..', '..', 'packages');
const CLI = path.join(PACKAGES, 'cli', 'dist', 'src');
/** The directory of the bundles. Scripts that run a checkout, and benchmarks that compare two checkouts, rely on this path. */
const PROGRAMS = path.join(PACKAGES, 'server', 'dist', 'programs');
const PROGRAM_ENTRIES = {
  quorate: path.join(CLI, 'bin.js'),
  'quorate-etcd': path.join(CLI, 'etcd-bin.js'),
};
const LIBRARY_ENTRIES = Object.fromEntries(LIBRARIES.map(({ name, module }) => [name, path.join(PACKAGES, module)]));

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

function isUpToDate(): boolean {
  const inputs = readdirSync(PACKAGES).map((name) => newestMs(path.join(PACKAGES, name, 'dist', 'src')));
  const tools = [SELF, path.join(path.dirname(SELF), 'plain-members.js')].map(modifiedMs);
  const names = Object.keys({ ...PROGRAM_ENTRIES, ...LIBRARY_ENTRIES });
  const outputs = names.map((name) => modifiedMs(path.join(PROGRAMS, `${name}.js`)));
  return Math.min(...outputs) > Math.max(...tools, ...inputs);
}

/** Writes one bundle, and returns the names of its files. */
async function write(options: InputOptions): Promise<readonly string[]> {
  // Import late: rolldown takes a quarter of a second to load.
  const { rolldown } = await import('rolldown');
  const build = await rolldown({
    ...options,
    platform: 'node',
    external: (id) => !id.startsWith('.') && !path.isAbsolute(id) && !id.startsWith('@quorate/'),
  });
  const { output } = await build.write({ dir: PROGRAMS, format: 'esm', comments: false });
  await build.close();
  return output.map(({ fileName }) => fileName);
}

async function bundle(): Promise<void> {
  const { withPlainMembers } = await import('./plain-members.js');
  const programs = await write({
    input: PROGRAM_ENTRIES,
    optimization: { inlineConst: { mode: 'all', pass: 3 } },
    plugins: [{ name: 'plain-members', transform: { filter: { code: 'this.#' }, handler: withPlainMembers } }],
  });
  const written = new Set([...programs, ...(await write({ input: LIBRARY_ENTRIES }))]);
  for (const name of readdirSync(PROGRAMS)) if (!written.has(name)) rmSync(path.join(PROGRAMS, name));
}

if (!isUpToDate()) await bundle();
