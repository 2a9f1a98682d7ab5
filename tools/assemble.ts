/**
 * Builds the `dist` directory of the npm package `quorate`. That one package contains the code of all packages in this
 * repository:
 *
 *     dist/programs     the programs and libraries, and the files that they share
 *     dist/require      the libraries as CommonJS, and their declarations
 *     dist/types        an ES module for each library that re-exports those declarations
 *     dist/entries      the files that `quorate/NAME` resolves to. One pattern in package.json opens this directory, so
 *                       it holds nothing else
 *
 * Node.js, Bun and bundlers can require() an ES module, so package.json sends them to dist/programs, and a program that
 * both imports and requires the package gets one copy of its classes. The code in dist/require is for the other
 * loaders, such as Jest's.
 *
 * An argument names the directory in which to build `dist`. Default: the repository.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Plugin, rolldown } from 'rolldown';
import { minifySync, parseSync, Visitor } from 'rolldown/utils';
import { isDependency, ROOT } from './files.js';
import { LIBRARIES } from './libraries.js';
import { copyBundles } from './shipped-bundles.js';

const PACKAGES = path.join(ROOT, 'packages');
const DIST = path.resolve(process.argv[2] ?? ROOT, 'dist');

/** Imports in declarations: `from './x.js'`, `import './x.js'`, `import("./x.js")`. */
const SPECIFIER = /(\bfrom\s+|\bimport\s+|\bimport\()(["'])([^"']+)\2/g;

/** The declaration file that a specifier refers to; undefined for packages from elsewhere. */
function declarationOf(specifier: string, importer: string): string | undefined {
  if (specifier.startsWith('.')) return path.join(path.dirname(importer), specifier.replace(/\.js$/, '.d.ts'));
  if (!specifier.startsWith('@quorate/')) return undefined;
  return fileURLToPath(import.meta.resolve(specifier)).replace(/\.js$/, '.d.ts');
}

/** Path of a declaration file in the assembled package. */
function place(file: string): string {
  return path.relative(PACKAGES, file).replace(`${path.sep}dist${path.sep}src`, '');
}

/** Copies a declaration file and all files that it imports, and makes the imports relative. */
function copyDeclarations(file: string, to: string, done: Set<string>): void {
  if (done.has(file)) return;
  done.add(file);

  const target = path.join(to, place(file));
  const text = readFileSync(file, 'utf8').replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n');
  const rewritten = text.replace(SPECIFIER, (all, before: string, quote: string, specifier: string) => {
    const declaration = declarationOf(specifier, file);
    if (declaration === undefined) return all;
    copyDeclarations(declaration, to, done);
    const relative = path.relative(path.dirname(target), path.join(to, place(declaration))).replaceAll(path.sep, '/');
    const module = `${relative.startsWith('.') ? '' : './'}${relative.replace(/\.d\.ts$/, '.js')}`;
    return `${before}${quote}${module}${quote}`;
  });

  mkdirSync(path.dirname(target), { recursive: true });
  writeFileSync(target, rewritten);
}

/**
 * Minifies the code, but keeps the names of classes, functions and public methods, which errors and stack traces show.
 * Each function and method still begins a line, because Node.js prints the whole line at which an uncaught error was
 * thrown.
 */
const MINIFY: Plugin = {
  name: 'minify',
  generateBundle(_options, files) {
    for (const file of Object.values(files)) {
      if (file.type !== 'chunk') continue;
      const mangle = { toplevel: true, keepNames: true };
      const { code, errors } = minifySync(file.fileName, file.code, { compress: false, mangle });
      if (errors.length > 0) throw new Error(`cannot minify ${file.fileName}: ${errors[0]?.message}`);
      const { program } = parseSync(file.fileName, code);
      const starts = [0, ...program.body.map(({ start }) => start)];
      new Visitor({ MethodDefinition: ({ start }) => void starts.push(start) }).visit(program);
      const sorted = [...new Set(starts)].toSorted((a, b) => a - b);
      file.code = sorted.map((start, at) => code.slice(start, sorted[at + 1])).join('\n');
    }
  },
};

/** Converts the bundled libraries to CommonJS. Dynamic imports become require() calls, because Jest has no import(). */
async function writeCommonJs(programs: string, to: string): Promise<void> {
  const input = Object.fromEntries(LIBRARIES.map(({ name }) => [name, path.join(programs, `${name}.js`)]));
  // Minifying takes most of this build's time, about which rolldown would warn.
  const checks = { bundlerTimings: false };
  const build = await rolldown({ input, platform: 'node', external: isDependency, plugins: [MINIFY], checks });

  await build.write({
    dir: to,
    format: 'cjs',
    exports: 'named',
    dynamicImportInCjs: false,
    strict: true,
    comments: false,
  });
  await build.close();

  writeFileSync(path.join(to, 'package.json'), '{ "type": "commonjs" }\n');
}

function writeEntry(name: string, folder: string): void {
  const files = {
    js: `export * from '../programs/${name}.js';`,
    'd.ts': `export * from '../types/${name}.js';`,
    cjs: `module.exports = require('../require/${name}.js');`,
    'd.cts': `export * from '../require/${name}.js';`,
  };
  mkdirSync(folder, { recursive: true });
  for (const [ending, text] of Object.entries(files)) {
    writeFileSync(path.join(folder, `${name}.${ending}`), `${text}\n`);
  }
}

async function assemble(): Promise<void> {
  rmSync(DIST, { recursive: true, force: true });

  const programs = path.join(DIST, 'programs');
  copyBundles(programs);

  const forRequire = path.join(DIST, 'require');
  const forImport = path.join(DIST, 'types');
  mkdirSync(forImport);
  const done = new Set<string>();
  for (const { name, module } of LIBRARIES) {
    const declaration = path.join(PACKAGES, module.replace(/\.js$/, '.d.ts'));
    copyDeclarations(declaration, forRequire, done);
    const entry = place(declaration)
      .replaceAll(path.sep, '/')
      .replace(/\.d\.ts$/, '.js');
    writeFileSync(path.join(forRequire, `${name}.d.ts`), `export * from './${entry}';\n`);
    writeFileSync(path.join(forImport, `${name}.d.ts`), `export * from '../require/${entry}';\n`);
    if (name !== 'index' && name !== 'browser') writeEntry(name, path.join(DIST, 'entries'));
  }

  await writeCommonJs(programs, forRequire);
}

await assemble();
