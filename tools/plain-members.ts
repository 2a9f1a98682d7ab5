/**
 * Turns the `#private` members of classes into ordinary properties, for the bundles of the programs.
 *
 * V8 looks up a private member through a symbol that it first loads from the class's scope, and checks the receiver before each call of a
 * private method. Until V8 has optimized a function, that costs several times as much as an ordinary property. The libraries keep their
 * private members, because other programs see their objects.
 */
import { type ESTree, parseSync, Visitor } from 'rolldown/utils';

interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

interface ClassScope {
  readonly names: ReadonlySet<string>;
  /** Appended to each name, so that a subclass does not overwrite a member of its superclass. */
  readonly suffix: string;
}

function scopeOf(node: ESTree.Class): ClassScope {
  const keys = node.body.body.flatMap((member) => ('key' in member ? [member.key] : []));
  const names = new Set(keys.flatMap((key) => (key.type === 'PrivateIdentifier' ? [key.name] : [])));
  return { names, suffix: node.superClass === null ? '' : `$${node.id?.name ?? node.start}` };
}

/** Returns the names of the private fields that the constructor assigns unconditionally. */
function assignedFields(node: ESTree.Class): ReadonlySet<string> {
  const names = new Set<string>();
  for (const member of node.body.body) {
    if (member.type !== 'MethodDefinition' || member.kind !== 'constructor') continue;
    for (const statement of member.value.body?.body ?? []) {
      if (statement.type !== 'ExpressionStatement' || statement.expression.type !== 'AssignmentExpression') continue;
      const { left, operator } = statement.expression;
      if (operator !== '=' || left.type !== 'MemberExpression' || left.object.type !== 'ThisExpression') continue;
      if (left.property.type === 'PrivateIdentifier') names.add(left.property.name);
    }
  }
  return names;
}

/**
 * Returns the private field declarations that can be removed because the constructor always assigns the field. A declaration first stores
 * `undefined` in the field, which keeps V8 from treating the field as a constant of a known type.
 */
function redundantFields(node: ESTree.Class): readonly ESTree.PropertyDefinition[] {
  const assigned = assignedFields(node);
  return node.body.body.filter(
    (member): member is ESTree.PropertyDefinition =>
      member.type === 'PropertyDefinition' &&
      !member.static &&
      member.value === null &&
      member.key.type === 'PrivateIdentifier' &&
      assigned.has(member.key.name),
  );
}

/** Returns the module's code with `$name` in place of `#name`. A module that uses `#name in object` stays as it is. */
export function withPlainMembers(code: string, file: string): string {
  const edits = new Map<number, Edit>();
  const scopes: ClassScope[] = [];
  let hasBrandCheck = false;
  const enter = (node: ESTree.Class): void => {
    scopes.push(scopeOf(node));
    for (const { start, end } of redundantFields(node)) edits.set(start, { start, end, text: '' });
  };
  const leave = (): void => void scopes.pop();
  const { program, errors } = parseSync(file, code);
  if (errors.length > 0) throw new Error(`${file}: ${errors[0]?.message}`);
  new Visitor({
    ClassDeclaration: enter,
    ClassExpression: enter,
    'ClassDeclaration:exit': leave,
    'ClassExpression:exit': leave,
    BinaryExpression: ({ left }: ESTree.BinaryExpression | ESTree.PrivateInExpression) => {
      hasBrandCheck ||= left.type === 'PrivateIdentifier';
    },
    PrivateIdentifier: ({ name, start, end }) => {
      const suffix = scopes.findLast(({ names }) => names.has(name))?.suffix ?? '';
      if (!edits.has(start)) edits.set(start, { start, end, text: `$${name}${suffix}` });
    },
  }).visit(program);
  return hasBrandCheck ? code : edited(code, [...edits.values()]);
}

function edited(code: string, edits: readonly Edit[]): string {
  let result = '';
  let at = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    result += code.slice(at, start) + text;
    at = end;
  }
  return result + code.slice(at);
}
