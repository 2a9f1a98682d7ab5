/**
 * Precompiles `quorate` and `quorate-etcd` for tests that start hundreds of members. Otherwise each member would spend
 * almost half of its CPU time finding and compiling modules, because Node.js 20 does not cache compiled code.
 *
 * This tool joins the bundled programs and their dependencies into one script, and has V8 compile it once. It writes
 * the result to a directory, with a launcher `NAME.cjs` for each program. These programs differ from the shipped ones
 * in one way: they hash passwords at a low cost. A hash names its cost, so both kinds check each other's hashes.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { rolldown } from 'rolldown';
import { PROGRAMS } from './bundle-files.js';

const NAMES = ['quorate', 'quorate-etcd'];
/** The cost of scrypt. At the shipped cost, each new user and each login takes 100 ms of CPU time. */
const SCRYPT_COST = { shipped: 'const LOG2_N = 15;', low: 'const LOG2_N = 4;' } as const;

function fileOf(name: string): string {
  return path.join(PROGRAMS, `${name}.js`);
}

/** Moves the statements of a program into a function, because a script cannot await at its top level. */
function withoutTopLevelAwait(program: string): string {
  const lines = program.split('\n').filter((line) => !/^(?:#!|export \{\};)/.test(line));
  const imports = lines.filter((line) => line.startsWith('import '));
  const statements = lines.filter((line) => !imports.includes(line));
  return [...imports, '(async () => {', ...statements, '})();'].join('\n');
}

/** Returns the source of a function that runs the program with the given name. */
async function scriptOf(folder: string): Promise<string> {
  const input = path.join(folder, 'choice.mjs');
  const choices = NAMES.map((name) => `if (PROGRAM === '${name}') import(${JSON.stringify(fileOf(name))});\n`);
  writeFileSync(input, choices.join(''));

  const transform = (code: string, id: string): string | undefined => {
    if (NAMES.some((name) => fileOf(name) === id)) return withoutTopLevelAwait(code);
    return code.includes(SCRYPT_COST.shipped) ? code.replace(SCRYPT_COST.shipped, SCRYPT_COST.low) : undefined;
  };
  const build = await rolldown({ input, platform: 'node', plugins: [{ name: 'scripts', transform }] });
  const { output } = await build.generate({
    format: 'cjs',
    codeSplitting: false,
    comments: false,
    dynamicImportInCjs: false,
  });
  await build.close();

  const [{ code }] = output;
  if (!/\bLOG2_N\S* = 4;/.test(code)) throw new Error(`the programs no longer contain "${SCRYPT_COST.shipped}"`);
  return `(function (PROGRAM, require, __filename, __dirname) {${code}\n})`;
}

/**
 * Compiles all functions eagerly, using V8's `--no-lazy` flag, and returns the code cache. The flag is turned off again
 * before the cache is created, because V8 only loads a cache that was made under the flags in effect at load time.
 */
function compile(source: string): Buffer {
  setFlagsFromString('--no-lazy');
  const script = new Script(source, { filename: 'programs.js' });
  setFlagsFromString('--lazy');
  return script.createCachedData();
}

function launcherOf(name: string): string {
  return `const { readFileSync } = require('node:fs');
const { Script } = require('node:vm');
const cachedData = readFileSync(__dirname + '/programs.cache');
const script = new Script(readFileSync(__dirname + '/programs.js', 'utf8'), { filename: 'programs.js', cachedData });
script.runInThisContext()('${name}', require, ${JSON.stringify(fileOf(name))}, ${JSON.stringify(PROGRAMS)});
// Set the flag after the imports, because Node.js recompiles the built-in modules that load after a flag changes.
setImmediate(() => require('node:v8').setFlagsFromString('--no-opt'));
`;
}

export async function precompile(folder: string): Promise<void> {
  const source = await scriptOf(folder);
  writeFileSync(path.join(folder, 'programs.js'), source);
  writeFileSync(path.join(folder, 'programs.cache'), compile(source));
  for (const name of NAMES) writeFileSync(path.join(folder, `${name}.cjs`), launcherOf(name));
}
