/**
 * Builds the `dist` directory of the npm package `quorate`. That one package contains the code of all packages in this repository:
 *
 *     dist/programs     the programs and libraries, and the files that they share
 *     dist/types        the declarations of the libraries
 *     dist/require      the same libraries for `require()`, with declarations that compilers read as CommonJS
 */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { LIBRARIES } from './libraries.js';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const PACKAGES = path.join(ROOT, 'packages');
const DIST = path.join(ROOT, 'dist');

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

function assemble(): void {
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
    writeFileSync(path.join(forRequire, `${name}.js`), `module.exports = require('../programs/${name}.js');\n`);
  }
  writeFileSync(path.join(forRequire, 'package.json'), '{ "type": "commonjs" }\n');
}

assemble();
