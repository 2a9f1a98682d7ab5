/**
 * Reads the entry points' declaration files with the compiler's own API. TypeDoc and API Extractor would need
 * TypeScript 5 as a second compiler, and TypeDoc takes several times as long as `make check` can spare.
 */
import path from 'node:path';
import { isExportSpecifier, type Node } from 'typescript/unstable/ast';
import { API, type Checker, SymbolFlags, type Symbol as TsSymbol } from 'typescript/unstable/sync';
import { ROOT } from '../../files.js';
import { LIBRARIES } from '../../libraries.js';
import { Declarations } from './declarations.js';
import type { EntryPoint, Export } from './model.js';
import { isTaggedInternal } from './syntax.js';

const SPECIFIERS: Readonly<Record<string, string>> = { index: 'quorate', browser: 'quorate/client (browser)' };

function fileOf(module: string): string {
  return path.join(ROOT, 'packages', module.replace(/\.js$/, '.d.ts'));
}

export function readEntryPoints(): readonly EntryPoint[] {
  // The project file exists only in memory.
  const projectFile = path.join(ROOT, 'tsconfig.reference.json');
  const isProjectFile = (file: string): boolean => path.resolve(file) === projectFile;
  const projectText = JSON.stringify({
    extends: './tsconfig.base.json',
    compilerOptions: { lib: ['es2023', 'esnext.disposable'] },
    files: LIBRARIES.map(({ module }) => fileOf(module)),
  });

  const api = new API({ cwd: ROOT, fs: { readFile: (file) => (isProjectFile(file) ? projectText : undefined) } });
  try {
    const [project] = api.updateSnapshot({ openProjects: [projectFile] }).getProjects();
    if (project === undefined) throw new Error('the compiler did not open the declaration files');

    const { checker, program } = project;
    const declarations = new Declarations(checker);
    return LIBRARIES.map(({ name, module }) => {
      const file = program.getSourceFile(fileOf(module));
      const symbol = file && checker.getSymbolAtLocation(file);
      if (symbol === undefined) throw new Error(`${fileOf(module)} is missing: run make build`);
      const exports = checker.getExportsOfModule(symbol).map((one) => exportOf(one, checker, declarations));
      exports.sort((a, b) => (a.name < b.name ? -1 : 1));
      return { name, specifier: SPECIFIERS[name] ?? `quorate/${name}`, exports };
    });
  } finally {
    api.close();
  }
}

/** Follows an export through all statements that export it again. Each of them can tag the name, or drop its value. */
function exportOf(exported: TsSymbol, checker: Checker, declarations: Declarations): Export {
  let [symbol, isValue, isInternal] = [exported, true, false];
  while ((symbol.flags & SymbolFlags.Alias) !== 0) {
    const node = symbol.declarations[0]?.resolve();
    if (node !== undefined && isExportSpecifier(node)) {
      const statement: Node & { readonly isTypeOnly?: boolean } = node.parent.parent;
      if (node.isTypeOnly || statement.isTypeOnly === true) isValue = false;
      if (isTaggedInternal(statement)) isInternal = true;
    }
    symbol = checker.getImmediateAliasedSymbol(symbol) ?? checker.getAliasedSymbol(symbol);
  }
  const declaration = declarations.of(symbol);
  if (declaration === undefined) throw new Error(`the export ${exported.name} is not declared in packages/`);
  return { name: exported.name, declaration, isValue: isValue && (symbol.flags & SymbolFlags.Value) !== 0, isInternal };
}
