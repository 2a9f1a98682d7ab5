/** Reads text, comments and modifiers from the syntax tree of a declaration file. */
import { isIdentifier, isVariableDeclaration, type Node, SyntaxKind } from 'typescript/unstable/ast';

/** Returns the node's source text between two positions, without the paths of `import("./x.js").X`. */
export function textOf(node: Node, from: number = node.getStart(), to: number = node.end): string {
  const text = node.getSourceFile().text.slice(from, to);
  return text.replaceAll(/import\((["']).*?\1\)\./g, '').replace(/[;\s]+$/, '');
}

function commentOf(node: Node): string {
  // A constant's comment belongs to its statement.
  const comment = (isVariableDeclaration(node) ? node.parent.parent : node).jsDoc?.at(-1);
  if (comment === undefined) return '';
  const text = node.getSourceFile().text.slice(comment.pos, comment.end);
  return text
    .slice(text.lastIndexOf('/**') + 3, -2)
    .replaceAll(/^ *\* ?/gm, '')
    .trim();
}

export function docOf(node: Node): string {
  return commentOf(node)
    .replace('@internal', '')
    .replace('@deprecated', 'Deprecated.')
    .replace('@throws', 'Throws')
    .trim();
}

export function isTaggedInternal(node: Node): boolean {
  return commentOf(node).includes('@internal');
}

export function hasModifier(node: Node & { readonly modifiers?: readonly Node[] }, kind: SyntaxKind): boolean {
  return node.modifiers?.some((modifier) => modifier.kind === kind) === true;
}

/** The kinds of nodes in which an identifier names a declaration. */
const REFERRING: ReadonlySet<SyntaxKind> = new Set([
  SyntaxKind.TypeReference,
  SyntaxKind.TypeQuery,
  SyntaxKind.ImportType,
  SyntaxKind.QualifiedName,
  SyntaxKind.PropertyAccessExpression,
  SyntaxKind.ExpressionWithTypeArguments,
]);

/** Returns the identifiers between two positions that refer to other declarations. */
export function referencesIn(node: Node, from: number, to: number): Node[] {
  const found: Node[] = [];
  const visit = (child: Node): void => {
    if (child.end <= from || child.pos >= to) return;
    if (isIdentifier(child) && REFERRING.has(child.parent.kind)) found.push(child);
    else child.forEachChild(visit);
  };
  visit(node);
  return found;
}
