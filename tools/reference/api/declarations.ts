/** Turns the compiler's symbols into the declarations of model.ts. */
import {
  isClassDeclaration,
  isConstructorDeclaration,
  isInterfaceDeclaration,
  isTypeAliasDeclaration,
  type Node,
  SyntaxKind,
} from 'typescript/unstable/ast';
import { type Checker, SymbolFlags, type Symbol as TsSymbol, type Type, TypeFlags } from 'typescript/unstable/sync';
import type { Declaration, Member, Signature } from './model.js';
import { docOf, hasModifier, isTaggedInternal, referencesIn, textOf } from './syntax.js';

type NamedNode = Node & { readonly name?: Node; readonly type?: Node };

const KINDS: ReadonlyMap<SyntaxKind, Declaration['kind']> = new Map([
  [SyntaxKind.ClassDeclaration, 'class'],
  [SyntaxKind.InterfaceDeclaration, 'interface'],
  [SyntaxKind.TypeAliasDeclaration, 'type'],
  [SyntaxKind.FunctionDeclaration, 'function'],
  [SyntaxKind.VariableDeclaration, 'const'],
]);

const METHODS: ReadonlySet<SyntaxKind> = new Set([SyntaxKind.MethodDeclaration, SyntaxKind.MethodSignature]);

/**
 * Returns the nodes that declare a symbol in this repository. Declarations of JavaScript, Node.js and libraries are
 * left out.
 */
function nodesOf(symbol: TsSymbol): NamedNode[] {
  return symbol.declarations.flatMap((handle) => (isOwnFile(handle.path) ? (handle.resolve() ?? []) : []));
}

function ownerOf({ parent }: Node): string {
  const { name }: NamedNode = parent;
  return KINDS.has(parent.kind) && name !== undefined ? name.getText() : ownerOf(parent);
}

function isOwnFile(file: string): boolean {
  return /\/packages\/[^/]+\/dist\/src\//.test(file) && !/\/node_modules\/(?!.*\/packages\/)/.test(file);
}

export class Declarations {
  readonly #checker: Checker;
  readonly #known = new Map<number, Declaration>();
  /** Each question to the compiler is a round trip to its process, and many declarations inherit the same members. */
  readonly #signatures = new Map<Node, Signature>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /**
   * Returns the declaration of a symbol, or undefined for type parameters and for symbols from outside this repository.
   */
  of(given: TsSymbol): Declaration | undefined {
    const symbol = (given.flags & SymbolFlags.Alias) === 0 ? given : this.#checker.getAliasedSymbol(given);
    const known = this.#known.get(symbol.id);
    if (known !== undefined) return known;

    const nodes = nodesOf(symbol);
    const [first] = nodes;
    const kind = first && KINDS.get(first.kind);
    if (first === undefined || kind === undefined) return undefined;

    const declaration: Declaration = {
      name: symbol.name,
      kind,
      signatures: [],
      members: [],
      values: [],
      hasFixedMembers: false,
      base: undefined,
    };

    // Register the declaration before filling it, because types refer to each other in cycles.
    this.#known.set(symbol.id, declaration);
    declaration.signatures.push(...nodes.map((node) => this.#head(node)));
    if (kind !== 'function') this.#addMembers(declaration, symbol, first);
    return declaration;
  }

  #head(node: NamedNode): Signature {
    const hasBody = isClassDeclaration(node) || isInterfaceDeclaration(node);
    const head = this.#signature(node, node.name?.getStart() ?? node.pos, hasBody ? node.members.pos - 1 : node.end);
    return { ...head, text: `${KINDS.get(node.kind)} ${head.text}` };
  }

  #signature(node: Node, from: number, to: number): Signature {
    const known = this.#signatures.get(node);
    if (known !== undefined) return known;
    const references = new Map<string, Declaration>();
    const signature = { text: textOf(node, from, to).trim(), doc: docOf(node), references };
    this.#signatures.set(node, signature);
    const identifiers = referencesIn(node, from, to);
    const symbols = identifiers.length === 0 ? [] : this.#checker.getSymbolAtLocation(identifiers);
    for (const [at, identifier] of identifiers.entries()) {
      const declaration = symbols[at] && this.of(symbols[at]);
      if (declaration !== undefined) references.set(identifier.getText(), declaration);
    }
    return signature;
  }

  #addMembers(declaration: Declaration, symbol: TsSymbol, node: Node): void {
    const checker = this.#checker;
    const type =
      declaration.kind === 'const' ? checker.getTypeOfSymbol(symbol) : checker.getDeclaredTypeOfSymbol(symbol);
    if (type === undefined || (type.flags & (TypeFlags.Object | TypeFlags.UnionOrIntersection)) === 0) return;

    const branches = type.isUnionType() ? type.getTypes() : [type];
    if (branches.every((one) => one.isStringLiteralType())) {
      declaration.values.push(...branches.map(({ value }) => value).toSorted());
      // Show the values of a union that is computed from a table, because users cannot look into the table.
      const [head] = declaration.signatures;
      if (head === undefined || !/\btypeof\b/.test(head.text)) return;
      const text = `type ${symbol.name} = ${declaration.values.map((value) => `'${value}'`).join(' | ')}`;
      declaration.signatures[0] = { text, doc: head.doc, references: new Map() };
      return;
    }

    const properties = [...checker.getPropertiesOfType(type)];
    if (isClassDeclaration(node)) {
      const base = type.getBaseTypes()?.[0]?.getSymbol();
      declaration.base = base && this.of(base);
      declaration.members.push(...this.#constructorOf(symbol.name, node.members));
      properties.push(...symbol.getExports().values());
    }

    // The compiler's order depends on the paths of the files.
    const found = properties.flatMap((property) => this.#member(property, node) ?? []);
    found.sort((a, b) => (a.owner === b.owner ? a.position - b.position : a.owner < b.owner ? -1 : 1));
    declaration.members.push(...found);
    declaration.hasFixedMembers =
      declaration.members.length > 0 && (!isTypeAliasDeclaration(node) || this.#isRecord(type, node.type));
  }

  /**
   * Whether an alias stands for one set of fields. It may be a union in disguise, as options that exclude each other
   * are.
   */
  #isRecord(type: Type, written: Node): boolean {
    if (written.kind === SyntaxKind.UnionType) return false;
    const counts = (type.isUnionType() ? type.getTypes() : [type]).map(
      (one) => this.#checker.getPropertiesOfType(one).length,
    );
    return counts.every((count) => count === this.#checker.getPropertiesOfType(type).length);
  }

  #constructorOf(owner: string, members: readonly Node[]): Member[] {
    const nodes = members
      .filter(isConstructorDeclaration)
      .filter((node) => !hasModifier(node, SyntaxKind.PrivateKeyword));
    if (nodes.length === 0) return [];
    const signatures = nodes.map((node) => this.#signature(node, node.parameters.pos - 1, node.end));
    const flags = { isOptional: false, isStatic: false, isInherited: false, isInternal: nodes.some(isTaggedInternal) };
    return [{ name: 'constructor', kind: 'constructor', owner, ...flags, signatures }];
  }

  #member(symbol: TsSymbol, parent: Node): (Member & { readonly position: number }) | undefined {
    const all = nodesOf(symbol);
    // Options that exclude each other are declared once with their type and comment, and again as `undefined`.
    const node =
      all.find((one) => docOf(one) !== '') ?? all.find(({ type }) => type?.kind !== SyntaxKind.UndefinedKeyword);
    if (node?.name === undefined || node.name.kind === SyntaxKind.PrivateIdentifier) return undefined;
    if (hasModifier(node, SyntaxKind.PrivateKeyword)) return undefined;

    const isMethod = METHODS.has(node.kind);
    const isOptional = (symbol.flags & SymbolFlags.Optional) !== 0;
    const signatures = (isMethod ? all.filter((one) => one.parent === node.parent) : [node]).map((one) => {
      const from = isMethod || one.type === undefined ? (one.name?.end ?? one.pos) : one.type.pos;
      const signature = this.#signature(one, from, one.end);
      return { ...signature, text: signature.text.replace(/^[?=]\s*/, '') };
    });

    return {
      name: node.name.getText().replaceAll(/^['"]|['"]$/g, ''),
      kind: isMethod ? 'method' : 'property',
      isOptional,
      isStatic: hasModifier(node, SyntaxKind.StaticKeyword),
      owner: ownerOf(node),
      position: node.pos,
      isInherited: node.parent !== parent,
      isInternal: isTaggedInternal(node) || hasModifier(node, SyntaxKind.ProtectedKeyword),
      signatures,
    };
  }
}
