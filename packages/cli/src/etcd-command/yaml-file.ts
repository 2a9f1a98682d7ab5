/**
 * Parses YAML as etcd does. etcd's parser follows YAML 1.1, which has more line break characters than 1.2, and it is
 * lax about indentation. Messages give the line and never the parser's own message, which quotes the file.
 */
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments, type YAMLMap } from 'yaml';

/** A parsed YAML scalar and its source text. */
export interface YamlScalar {
  readonly value: unknown;
  readonly source: string;
}

export interface YamlSetting {
  readonly name: string;
  readonly line: number;
  /** The single value, or a list's items. Undefined for anything nested. */
  readonly items: readonly YamlScalar[] | undefined;
  /** Returns the entries of a mapping. Undefined for any other value. */
  readonly section: (() => readonly YamlSetting[]) | undefined;
}

export interface YamlFile {
  /** The top-level entries in the file's order, repeated keys included. */
  readonly entries: readonly YamlSetting[];
  /** The line at which a second document begins. */
  readonly restLine: number | undefined;
}

const LINE_END = /\r\n?|[\x85\u2028\u2029]/g;
/**
 * Matches a key after a control character that comes from another encoding or only looks like a line break. A preceding
 * comment would swallow that key.
 */
const HIDDEN_KEY = /[\0\v\f][^\0\v\f:]*:/;
const QUOTED = String.raw`"(?:[^"\\]|\\[^])*"|'(?:[^']|'')*'`;
/** Matches a key with a value in quotes or brackets, which may span lines. */
const ENCLOSED = new RegExp(String.raw`^( *)[\w-]+: +(?:${QUOTED}|\[[^[\]]*\]|\{[^{}]*\})`, 'gm');

/** Returns the parsed file, or an error message to append to the file's name. */
export function parseYaml(content: string): YamlFile | string {
  const text = content.replace(LINE_END, '\n');
  const hidden = text.split('\n').findIndex((line) => HIDDEN_KEY.test(line));
  if (hidden !== -1) return `line ${hidden + 1} has control characters: save the file as UTF-8 with LF line endings`;
  const asWritten = parse(text);
  if (typeof asWritten !== 'string') return asWritten;
  const indented = parse(text.replace(ENCLOSED, (whole, indent: string) => whole.replaceAll('\n', `\n${indent} `)));
  return typeof indented === 'string' ? asWritten : indented;
}

function parse(text: string): YamlFile | string {
  const lineCounter = new LineCounter();
  const lineOf = (offset: number): number => lineCounter.linePos(offset).line;
  const options = { merge: true, uniqueKeys: false, intAsBigInt: true, logLevel: 'silent', lineCounter } as const;
  const [document, ...others] = parseAllDocuments(text, options);
  if (document === undefined) return { entries: [], restLine: undefined };

  // etcd needs no space between a closing quote and a comment.
  const error = document.errors.find(
    ({ code, pos }) => code !== 'MISSING_CHAR' || !/^["'\]}]#/.test(text.slice(pos[0] - 1)),
  );
  if (error !== undefined) {
    const { line, col } = lineCounter.linePos(error.pos[0]);
    return `is not valid YAML: ${ERROR_DESCRIPTIONS[error.code] ?? 'unexpected text'} at line ${line}, column ${col}`;
  }

  try {
    // The conversion refuses aliases that have no anchor or multiply without end, so entriesOf() meets neither.
    document.toJS();
  } catch {
    return 'is not valid YAML: an alias (*) or a merge (<<) cannot be resolved; put quotes around a value that begins with *';
  }

  const rest = others.find(({ contents }) => !isEmpty(contents));
  const restLine = rest && lineOf(rest.range[0]);
  const root = document.contents;
  if (isEmpty(root)) return { entries: [], restLine };
  return isMap(root)
    ? { entries: entriesOf(root, document, lineOf), restLine }
    : 'must contain lines of the form `name: value`';
}

const ERROR_DESCRIPTIONS: Readonly<Record<string, string>> = {
  BAD_DQ_ESCAPE: 'an unknown escape sequence in double quotes (use single quotes for a literal backslash)',
  BAD_INDENT: 'wrong indentation or a missing bracket',
  BAD_SCALAR_START: 'a value that needs quotes',
  BLOCK_AS_IMPLICIT_KEY: 'two keys on one line, or wrong indentation',
  MISSING_CHAR: 'a missing quote, bracket, comma, colon or space',
  MULTILINE_IMPLICIT_KEY: 'a key without a colon and a space after it',
  TAB_AS_INDENT: 'a tab as indentation',
};

function isEmpty(node: unknown): boolean {
  return node === null || (isScalar(node) && (node.value === null || node.value === ''));
}

function entriesOf(map: YAMLMap, document: Document, lineOf: (offset: number) => number): readonly YamlSetting[] {
  const resolve = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node);
  const own: YamlSetting[] = [];
  const merged: YamlSetting[] = [];

  for (const pair of map.items) {
    const [key, node] = [resolve(pair.key), resolve(pair.value)];
    const nodes = isSeq(node) ? node.items.map(resolve) : [node].filter((one) => !isEmpty(one));
    if (isScalar(key) && typeof key.value === 'symbol') {
      merged.push(...nodes.flatMap((one) => (isMap(one) ? entriesOf(one, document, lineOf) : [])));
      continue;
    }

    const scalars = nodes.filter(isScalar).filter(({ value }) => typeof value !== 'object');
    own.push({
      name: isScalar(key) ? String(key.value) : '',
      line: lineOf((isScalar(key) ? key : map).range?.[0] ?? 0),
      items: scalars.length < nodes.length ? undefined : scalars.map(({ value, source = '' }) => ({ value, source })),
      section: isMap(node) ? () => entriesOf(node, document, lineOf) : undefined,
    });
  }

  // A mapping's own keys override merged ones, and an earlier merge overrides a later one.
  const names = new Set(own.map(({ name }) => name));
  return [...merged.filter(({ name }) => !names.has(name) && names.add(name)), ...own];
}
