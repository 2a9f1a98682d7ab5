/**
 * Turns the `#private` members of classes into ordinary properties, to speed up the bundled command-line programs.
 *
 * Until V8 has optimized a function, a private member costs several times as much as an ordinary property. V8 must
 * first load the member's symbol from the class's scope, and it checks the receiver before each call of a private
 * method.
 *
 * The bundled libraries keep their private members, because users' code has access to the libraries' objects.
 */
import { type ESTree, parseSync, Visitor } from 'rolldown/utils';

interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

interface ClassScope {
  readonly names: ReadonlySet<string>;
  /**
   * Suffix for the class's private names once they become ordinary properties. It keeps a subclass from overwriting a
   * same-named member of its superclass.
   */
  readonly suffix: string;
  /** Whether the class uses `#name in object`, which an ordinary property could fake. Such a class stays as it is. */
  readonly hasBrandCheck: boolean;
}

function scopeOf(node: ESTree.Class, variable: string | undefined, code: string): ClassScope {
  const keys = node.body.body.flatMap((member) => ('key' in member ? [member.key] : []));
  const names = new Set(keys.flatMap((key) => (key.type === 'PrivateIdentifier' ? [key.name] : [])));
  const hasBrandCheck = /#\w+ in /.test(code.slice(node.start, node.end));
  return {
    names,
    hasBrandCheck,
    suffix: node.superClass === null ? '' : `$${node.id?.name ?? variable ?? node.start}`,
  };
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
 * Returns the private field declarations that are redundant because the constructor always assigns the field.
 *
 * Removing them makes the code faster. A declaration first stores `undefined` in the field, which keeps V8 from
 * treating the field as a constant of a known type.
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

/** Returns the code with each private name `#name` replaced by `$name`. */
export function withPlainMembers(code: string, file: string): string {
  if (!code.includes('.#')) return code;
  const edits = new Map<number, Edit>();
  const scopes: ClassScope[] = [];
  /** The bundler writes a class as `var Name = class`. */
  const variables = new Map<unknown, string>();
  const enter = (node: ESTree.Class): void => {
    const scope = scopeOf(node, variables.get(node), code);
    scopes.push(scope);
    if (scope.hasBrandCheck) return;
    for (const { start, end } of redundantFields(node)) edits.set(start, { start, end, text: '' });
  };
  const leave = (): void => void scopes.pop();

  const { program, errors } = parseSync(file, code);
  if (errors.length > 0) throw new Error(`${file}: ${errors[0]?.message}`);
  new Visitor({
    VariableDeclarator: ({ id, init }) => {
      if (id.type === 'Identifier' && init?.type === 'ClassExpression') variables.set(init, id.name);
    },
    ClassDeclaration: enter,
    ClassExpression: enter,
    'ClassDeclaration:exit': leave,
    'ClassExpression:exit': leave,
    PrivateIdentifier: ({ name, start, end }) => {
      const scope = scopes.findLast(({ names }) => names.has(name));
      if (scope?.hasBrandCheck !== false || edits.has(start)) return;
      edits.set(start, { start, end, text: `$${name}${scope.suffix}` });
    },
  }).visit(program);

  return edited(code, [...edits.values()]);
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
