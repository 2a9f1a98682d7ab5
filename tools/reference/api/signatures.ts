/** Formats signatures and their comments for the API reference. */
import { code, paragraphs, prose } from '../markdown.js';
import { type Export, oneLine, type Signature } from './model.js';
import { simplify } from './simplify.js';

/** Characters in a line of code before it is wrapped or cut. */
const LINE_MAX = 110;
/** Citations of rules, such as those of docs/internals/invariants.md, mean nothing to users. */
const RULE_IDS = / \[[A-Z]\d+(?:, [A-Z]\d+)*\]/g;

export function docsOf(signatures: readonly Signature[]): string {
  return paragraphs(...new Set(signatures.map(({ doc }) => prose(doc.replaceAll(RULE_IDS, '')))));
}

/**
 * Puts a call on one line, breaks a long union of names or strings into lines, and indents other types by two spaces.
 */
export function wrapped(text: string): string {
  if (!text.includes('/**') && (!text.startsWith('type ') || oneLine(text).length <= LINE_MAX)) return oneLine(text);
  if (text.length > LINE_MAX && /^type \w+ = [^{(<\n]*$/.test(text)) {
    const [head, union = ''] = text.split(' = ');
    const lines = `| ${union} `.match(new RegExp(`\\|.{1,${LINE_MAX}}(?= \\|| $)`, 'g')) ?? [];
    return [`${head} =`, ...lines].join('\n  ');
  }
  return text.replaceAll(/^(?: {4})+/gm, (spaces) => spaces.slice(spaces.length / 2));
}

/** Returns the branches of a union of names or strings as rows of a table, if some branches have comments. */
export function commentedValues([first]: readonly Signature[]): readonly (readonly string[])[] {
  if (first === undefined || !first.text.includes('/**') || !/^type \w+ = [^{(<]*$/.test(oneLine(first.text))) {
    return [];
  }
  const branches = first.text.replace(/^[^=]*=/, '').matchAll(/(?:\/\*\*([^]*?)\*\/)?[\s|]*('[^']*'|\w+)/g);
  return [...branches].map(([, doc = '', value = '']) => [code(value), prose(doc.replaceAll(/^ *\* ?/gm, '').trim())]);
}

/** Describes an export in one row: its signature if that is short, and the first sentence of its comment. */
export function briefRow({ name, declaration: { kind, signatures } }: Export): readonly string[] {
  const head = simplify(oneLine(signatures[0]?.text ?? ''))
    .replace(/^\w+ \w+/, `${kind} ${name}`)
    .replace(/^((?:class|interface) \S+) (?:extends|implements) .*/, '$1');
  const sentence = /^[^]*?(?:\.(?=\s+[A-Z`-])|:(?=\n-)|$)/.exec(docsOf(signatures))?.[0] ?? '';
  return [code(kind === 'function' || head.length <= LINE_MAX ? head : `${kind} ${name}`), sentence.replace(/:$/, '.')];
}

/**
 * States what a table of members cannot show: the type parameters, and fields that come from `Error` or from a type of
 * Node.js.
 */
export function headFacts([first]: readonly Signature[]): string {
  if (first === undefined) return '';
  const [, parameters, bases = ''] =
    /^\w+ \w+(<.*?>)?(?:$|:| = | implements | extends (.*))/.exec(oneLine(first.text)) ?? [];
  const written = bases.replace(/ implements .*/, '');
  const isForeign =
    written === 'Error' || [...written.matchAll(/\bPick<(\w+),/g)].some(([, name = '']) => !first.references.has(name));

  // A union of strings names the fields that `Pick` takes from the foreign type.
  const spelled = written.replaceAll(
    /\w+/g,
    (name) =>
      first.references
        .get(name)
        ?.values.map((one) => `'${one}'`)
        .join(' | ') || name,
  );

  const facts = [
    parameters === undefined ? '' : `Type parameters: ${code(parameters)}.`,
    isForeign ? `Extends ${code(spelled)}.` : '',
  ];
  return facts.join(' ').trim();
}
