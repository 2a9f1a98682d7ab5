/**
 * Writes the exports as text, for review. Each line is `name: description`, and the lines of a declaration are sorted,
 * so a diff shows only what users would notice.
 */
import { type Declaration, type EntryPoint, type Member, oneLine } from './model.js';

const INTERNAL = ' @internal';

/** Characters beyond which a declaration's first line leaves out the object type that its members spell out again. */
const HEAD_MAX = 160;

export function exportsReport({ specifier, exports }: EntryPoint): string {
  const texts = exports.map(({ name, declaration, isValue, isInternal }) => {
    const isTypeOnly = !isValue && !['interface', 'type'].includes(declaration.kind);
    return linesOf(name, declaration, `${isTypeOnly ? ' @typeOnly' : ''}${isInternal ? INTERNAL : ''}`);
  });
  return `${[`# Exports of ${specifier}`, ...texts].join('\n\n')}\n`;
}

/** Reports the types that users work with but cannot import, such as the options of `kv.increment()`. */
export function unexportedReport(entries: readonly EntryPoint[]): string {
  const exports = entries.flatMap((entry) => entry.exports);
  const texts = reachedFrom(exports.filter(({ isInternal }) => !isInternal).map(({ declaration }) => declaration))
    .filter((one) => !exports.some(({ declaration }) => declaration === one))
    .map((one) => linesOf(one.name, one, ''));
  const title = '# Types that public exports mention. Their members are public, and their names are not.';
  return `${[title, ...texts.toSorted()].join('\n\n')}\n`;
}

function linesOf(name: string, { signatures, members, hasFixedMembers }: Declaration, tags: string): string {
  const heads = signatures.map(({ text }) => {
    const head = oneLine(text);
    return `${name}: ${hasFixedMembers && head.length > HEAD_MAX ? head.replace(/\{.*/, '{ … }') : head}${tags}`;
  });
  const sorted = members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return [...heads, ...sorted.flatMap((member) => memberLines(name, member))].join('\n');
}

function memberLines(owner: string, { name, isOptional, isStatic, isInternal, signatures }: Member): string[] {
  const start = `${owner}.${name}${isOptional ? '?' : ''}: ${isStatic ? 'static ' : ''}`;
  return signatures.map(({ text }) => `${start}${oneLine(text)}${isInternal ? INTERNAL : ''}`);
}

/**
 * Returns the declarations that users get hold of through the given ones. Constructors lead to the parts that a class
 * is made of.
 */
function reachedFrom(roots: readonly Declaration[]): Declaration[] {
  const reached = new Set(roots);
  for (const { kind, signatures, members, hasFixedMembers } of reached) {
    const used = members.filter((member) => !member.isInternal && member.kind !== 'constructor');
    const heads = hasFixedMembers && kind !== 'const' ? [] : signatures;
    for (const { references } of [...heads, ...used.flatMap((member) => member.signatures)]) {
      for (const declaration of references.values()) reached.add(declaration);
    }
    // A union of strings in a declaration's head picks fields from a type of Node.js.
    for (const { references } of signatures) {
      for (const one of references.values()) if (one.values.length > 0) reached.add(one);
    }
  }
  return [...reached];
}
