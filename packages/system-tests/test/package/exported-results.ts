/** Writes a program that exports, without annotations, every value that an entry point's calls can produce. */
import { createRequire } from 'node:module';
import type ts from '../../../../node_modules/@arethetypeswrong/core/node_modules/typescript/lib/typescript.js';

/** TypeScript 5, which `attw` depends on. The project's own compiler has no stable API. */
export const compiler: typeof ts = createRequire(import.meta.resolve('@arethetypeswrong/core'))(
  'typescript',
) as typeof ts;

const HELPERS = `declare const anything: any;
declare function argumentsOf<Given extends readonly unknown[]>(call: (...given: Given) => unknown): Given;
declare function awaited<Value>(value: PromiseLike<Value>): Value;
declare function itemOf<Item>(items: Iterable<Item> | AsyncIterator<Item>): Item;`;

/** Types that programs pass on without looking inside. */
const OPAQUE = new Set(['Condition', 'Operation']);

export function isPublic(node: ts.Declaration | undefined): boolean {
  return (
    node?.getSourceFile().fileName.includes('/dist/require/') === true &&
    (compiler.getCombinedModifierFlags(node) & compiler.ModifierFlags.NonPublicAccessibilityModifier) === 0 &&
    !compiler
      .getJSDocTags(compiler.isExportSpecifier(node) ? node.parent.parent : node)
      .some(({ tagName }) => tagName.text === 'internal')
  );
}

export function loadDeclarations(files: readonly string[]): ts.Program {
  return compiler.createProgram(files, {
    strict: true,
    exactOptionalPropertyTypes: true,
    module: compiler.ModuleKind.NodeNext,
    types: ['node'],
  });
}

/** `declarations` is the entry point's file in the installed package. */
export function programExportingResults(whole: ts.Program, entry: string, declarations: string): string {
  const checker = whole.getTypeChecker();
  const lines = [`import * as entry from '${entry}';`, HELPERS];
  const module = checker.getSymbolAtLocation(whole.getSourceFile(declarations) as ts.SourceFile) as ts.Symbol;
  const pending = [{ value: 'entry', type: checker.getTypeOfSymbol(module) }];
  const seen = new Set<unknown>();

  const isNew = (part: unknown): boolean => !seen.has(part) && Boolean(seen.add(part));
  const add = (value: string, type: ts.Type): void => {
    const present = checker.getNonNullableType(type);
    if (!isNew(present) || type.isTypeParameter()) return;
    if (present.getCallSignatures().length === 0) lines.push(`export const result${lines.length} = () => ${value};`);
    if (OPAQUE.has(present.aliasSymbol?.name ?? '')) return;
    pending.push({ value: present === type ? value : `${value}!`, type: present });
  };

  for (const { value, type } of pending) {
    const constructors = type.getConstructSignatures();
    if (constructors[0] && type.getProperty('prototype')) add(`${value}.prototype`, constructors[0].getReturnType());

    const signatures = type.getCallSignatures();
    for (const signature of signatures.filter(({ declaration }) => isPublic(declaration))) {
      const { parameters } = signature.getDeclaration();
      const given = parameters.flatMap(({ questionToken, dotDotDotToken }) =>
        questionToken ? [] : dotDotDotToken ? 'anything, anything' : 'anything',
      );
      add(`${value}(${given.join(', ')})`, signature.getReturnType());
    }

    // A callback's arguments, such as a transaction, have calls too.
    for (const [at, parameter] of signatures.at(-1)?.parameters.entries() ?? []) {
      const [callback] = checker.getTypeOfSymbol(parameter).getCallSignatures();
      for (const [index, given] of callback?.parameters.entries() ?? []) {
        if (isNew(given.valueDeclaration)) {
          add(`argumentsOf(argumentsOf(${value})[${at}])[${index}]`, checker.getTypeOfSymbol(given));
        }
      }
    }

    const name = type.getSymbol()?.name ?? '';
    const unwrap =
      name === 'Promise' ? 'awaited' : /^(Readonly)?Array$|^Async.*(Generator|Iterator)$/.test(name) && 'itemOf';
    if (unwrap) add(`${unwrap}(${value})`, checker.getTypeArguments(type as ts.TypeReference)[0] as ts.Type);

    for (const property of type.getProperties()) {
      const [declaration] = property.declarations ?? [];
      if (!isPublic(declaration) || !isNew(declaration)) continue;
      const iterator = /^__@(asyncIterator|iterator)/.exec(property.name)?.[1];
      if (iterator) add(`${value}[Symbol.${iterator}]`, checker.getTypeOfSymbol(property));
      else if (/^\w+$/.test(property.name)) add(`${value}['${property.name}']`, checker.getTypeOfSymbol(property));
    }
  }
  return lines.join('\n');
}
