/**
 * Builds the `dist` directory of the npm package `quorate`. That one package contains the code of all packages in this repository:
 *
 *     dist/programs     the programs and libraries, and the files that they share
 *     dist/types        the declarations of the libraries
 *     dist/require      the libraries and their declarations as CommonJS
 *
 * Node.js, Bun and bundlers can require() an ES module, so package.json sends them to dist/programs, and a program that both imports and
 * requires the package gets one copy of its classes. The code in dist/require is for the other loaders, such as Jest's.
 *
 * An argument names the directory in which to build `dist`. Default: the repository.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import { isDependency, ROOT } from './files.js';
import { LIBRARIES } from './libraries.js';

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

/** Converts the bundled libraries to CommonJS. Dynamic imports become require() calls, because Jest has no import(). */
async function writeCommonJs(programs: string, to: string): Promise<void> {
  const input = Object.fromEntries(LIBRARIES.map(({ name }) => [name, path.join(programs, `${name}.js`)]));
  const build = await rolldown({ input, platform: 'node', external: isDependency });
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

async function assemble(): Promise<void> {
  rmSync(DIST, { recursive: true, force: true });
  const programs = path.join(PACKAGES, 'server', 'dist', 'programs');
  if (!existsSync(programs)) throw new Error('build first: make build');
  cpSync(programs, path.join(DIST, 'programs'), { recursive: true });
  const forRequire = path.join(DIST, 'require');
  const [modern, old] = [new Set<string>(), new Set<string>()];
  for (const { name, module } of LIBRARIES) {
    const declaration = path.join(PACKAGES, module.replace(/\.js$/, '.d.ts'));
    for (const [to, done] of [
      [path.join(DIST, 'types'), modern],
      [forRequire, old],
    ] as const) {
      copyDeclarations(declaration, to, done);
      const entrance = `./${place(declaration)
        .replaceAll(path.sep, '/')
        .replace(/\.d\.ts$/, '.js')}`;
      writeFileSync(path.join(to, `${name}.d.ts`), `export * from '${entrance}';\n`);
    }
  }
  await writeCommonJs(programs, forRequire);
}

await assemble();
