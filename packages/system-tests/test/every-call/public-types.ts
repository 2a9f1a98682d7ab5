/** Uses the TypeScript compiler to read the signatures of each package's public functions and classes. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { API, type Checker, SignatureKind, SymbolFlags, type Type, TypeFlags } from 'typescript/unstable/sync';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));

/** A description of a TypeScript type, as plain data. */
export type Shape =
  | { readonly kind: 'any' }
  | { readonly kind: 'simple'; readonly name: SimpleName }
  | { readonly kind: 'literal'; readonly value: string | number | boolean }
  /** A literal such as `0n`. Its value is text, because shapes travel as JSON. */
  | { readonly kind: 'bigint-literal'; readonly digits: string }
  | { readonly kind: 'union'; readonly of: readonly Shape[] }
  | { readonly kind: 'list'; readonly of: Shape }
  /** A type of the language or of Node.js, such as Uint8Array or Promise. */
  | { readonly kind: 'native'; readonly name: string; readonly of: readonly Shape[] }
  | { readonly kind: 'function'; readonly isClass: boolean; readonly signatures: readonly Signature[] }
  /** An object type. `at` is its index in Surface.objects; the indirection lets types be recursive. */
  | { readonly kind: 'object'; readonly at: number };

export type SimpleName = 'string' | 'number' | 'bigint' | 'boolean' | 'symbol' | 'undefined' | 'null';

export interface Signature {
  readonly parameters: readonly Field[];
  /** Whether the last parameter is a rest parameter. */
  readonly hasRest: boolean;
  readonly returns: Shape;
}

export interface Field {
  readonly name: string;
  readonly isOptional: boolean;
  readonly shape: Shape;
}

export interface ObjectShape {
  /** Type name, qualified by its package, such as `store.Kv`. */
  readonly name: string;
  readonly fields: readonly Field[];
  /** Value type of the index signature, if there is one. */
  readonly others: Shape | undefined;
}

export interface Surface {
  readonly objects: readonly ObjectShape[];
  /** The run-time exports of each package. */
  readonly packages: Readonly<Record<string, readonly Field[]>>;
}

/** `packages` lists the packages to read, by their directory names under packages/. */
export function readSurface(packages: readonly string[]): Surface {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-public-types-'));
  const api = new API({ cwd: folder });
  try {
    const declarations = packages.map((name) => path.join(ROOT, 'packages', name, 'dist', 'src', 'index.d.ts'));
    const types = { types: ['node'], typeRoots: [path.join(ROOT, 'node_modules', '@types')] };
    const compilerOptions = { strict: true, noEmit: true, target: 'es2023', module: 'nodenext', ...types };
    const configuration = path.join(folder, 'tsconfig.json');
    writeFileSync(configuration, JSON.stringify({ compilerOptions, files: declarations }));
    const [project] = api.updateSnapshot({ openProject: configuration }).getProjects();
    if (project === undefined) throw new Error('the compiler opened no project');
    const reader = new Reader(project.checker);
    const exported = declarations.map((file, index) => {
      const source = project.program.getSourceFile(file);
      const module = source && project.checker.getSymbolAtLocation(source);
      if (module === undefined) throw new Error(`${file} is missing: run make build`);
      return [packages[index] as string, reader.exportsOf(module)] as const;
    });
    return { objects: reader.objects, packages: Object.fromEntries(exported) };
  } finally {
    api.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

type Named = Parameters<Checker['getExportsOfModule']>[0];

const SIMPLE: readonly (readonly [flag: TypeFlags, name: SimpleName])[] = [
  [TypeFlags.String, 'string'],
  [TypeFlags.TemplateLiteral, 'string'],
  [TypeFlags.Number, 'number'],
  [TypeFlags.BigInt, 'bigint'],
  [TypeFlags.Boolean, 'boolean'],
  [TypeFlags.ESSymbolLike, 'symbol'],
  [TypeFlags.Undefined, 'undefined'],
  [TypeFlags.Void, 'undefined'],
  [TypeFlags.Null, 'null'],
];

const ANY: Shape = { kind: 'any' };
const DEPTH_MAX = 20;

/** Returns the package that owns a declaration, or undefined for built-in and third-party declarations. */
function ownerOf(declaration: { readonly path: string } | undefined): string | undefined {
  return /\/packages\/(\w+)\//.exec(declaration?.path ?? '')?.[1];
}

class Reader {
  readonly objects: ObjectShape[] = [];
  readonly #checker: Checker;
  readonly #places = new Map<number, number>();
  #depth = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  exportsOf(module: Named): Field[] {
    return this.#checker.getExportsOfModule(module).flatMap((exported) => {
      const isAlias = (exported.flags & SymbolFlags.Alias) !== 0;
      const symbol = isAlias ? this.#checker.getAliasedSymbol(exported) : exported;
      if ((symbol.flags & SymbolFlags.Value) === 0) return [];
      return [{ name: exported.name, isOptional: false, shape: this.#shapeOf(this.#checker.getTypeOfSymbol(symbol)) }];
    });
  }

  #shapeOf(type: Type | undefined): Shape {
    if (type === undefined || (type.flags & TypeFlags.AnyOrUnknown) !== 0) return ANY;
    if (type.isLiteralType()) {
      const { value } = type;
      return typeof value === 'bigint' ? { kind: 'bigint-literal', digits: String(value) } : { kind: 'literal', value };
    }
    const simple = SIMPLE.find(([flag]) => (type.flags & flag) !== 0);
    if (simple !== undefined) return { kind: 'simple', name: simple[1] };
    // Limit the depth, because some types expand forever.
    if (this.#depth > DEPTH_MAX) return ANY;
    this.#depth += 1;
    try {
      return this.#structureOf(type);
    } finally {
      this.#depth -= 1;
    }
  }

  #structureOf(type: Type): Shape {
    if (type.isUnionType()) return { kind: 'union', of: type.getTypes().map((one) => this.#shapeOf(one)) };
    // For a type parameter, use its constraint.
    if (type.isTypeParameter()) {
      const bounds = this.#checker.getBaseConstraintOfType(type);
      return bounds === undefined || bounds.id === type.id ? ANY : this.#shapeOf(bounds);
    }
    const checker = this.#checker;
    const calls = checker.getSignaturesOfType(type, SignatureKind.Call);
    const signatures = calls.length > 0 ? calls : checker.getSignaturesOfType(type, SignatureKind.Construct);
    if (signatures.length > 0) {
      return {
        kind: 'function',
        isClass: calls.length === 0,
        signatures: signatures.map((signature) => ({
          parameters: signature.getParameters().map((parameter) => this.#fieldOf(parameter)),
          hasRest: signature.hasRestParameter,
          returns: this.#shapeOf(checker.getReturnTypeOfSignature(signature)),
        })),
      };
    }
    const symbol = type.getSymbol();
    const [declaration] = symbol?.declarations ?? [];
    const owner = ownerOf(declaration);
    const alias = type.getAliasSymbol();
    const name = `${ownerOf(alias?.declarations[0]) ?? owner ?? ''}.${alias?.name ?? symbol?.name ?? ''}`;
    if (declaration !== undefined && owner === undefined) {
      const isMapped = (type.flags & TypeFlags.Object) !== 0 && !type.isTypeReference() && symbol?.name === '__type';
      if (!isMapped) {
        const of = type.isTypeReference() ? checker.getTypeArguments(type).map((one) => this.#shapeOf(one)) : [];
        if (symbol?.name === 'Array' || symbol?.name === 'ReadonlyArray') return { kind: 'list', of: of[0] ?? ANY };
        return { kind: 'native', name: symbol?.name ?? '', of };
      }
    }
    const known = this.#places.get(type.id);
    if (known !== undefined) return { kind: 'object', at: known };
    const at = this.objects.length;
    this.#places.set(type.id, at);
    this.objects.push({ name, fields: [], others: undefined });
    // Skip properties whose names start with two underscores. TypeScript uses such names for private fields and symbol
    // keys.
    const properties = checker.getPropertiesOfType(type).filter(({ name: field }) => !field.startsWith('__'));
    const [others] = checker.getIndexInfosOfType(type);
    this.objects[at] = {
      name,
      fields: properties.map((property) => this.#fieldOf(property)),
      others: others && this.#shapeOf(others.valueType),
    };
    return { kind: 'object', at };
  }

  #fieldOf(symbol: Named): Field {
    const shape = this.#shapeOf(this.#checker.getTypeOfSymbol(symbol));
    const mayBeMissing =
      shape.kind === 'union' && shape.of.some((one) => one.kind === 'simple' && one.name === 'undefined');
    return { name: symbol.name, isOptional: (symbol.flags & SymbolFlags.Optional) !== 0 || mayBeMissing, shape };
  }
}
