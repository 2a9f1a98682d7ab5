/** Reads conditions and operations as `etcdctl txn` spells them: `mod("key") > "0"` and `put key "a value"`. */
import { type Condition, type Operation, op, when } from '@quorate/api';
import { printable } from '@quorate/server/common';
import { CliFailure, EXIT } from '../common/io.js';

const QUOTED = String.raw`"(?:[^"\\]|\\[^])*"|\x60[^\x60]*\x60`;
const TARGET = /^\s*(?:val(?:ue)?|ver(?:sion)?|c(?:reate)?|m(?:od)?|lease)\([^]*\)\s*[=!<>]/;
const CONDITION = new RegExp(String.raw`^\s*(\w+)\((${QUOTED})\)\s*(=|!=|<|>)\s*(${QUOTED}|\d+)\s*$`);
const WORD = new RegExp(String.raw`${QUOTED}|'[^']*'|\S+`, 'g');
const ESCAPE = /(\\(?:x[\da-fA-F]{2}|[0-3][0-7]{2}|u[\da-fA-F]{4}|U00(?:0[\da-fA-F]|10)[\da-fA-F]{4}|[^]))/;
const SIMPLE_ESCAPES = 'abtnvfr';
const FIRST_SIMPLE_ESCAPE = 7;

export function isEtcdctlSyntax(condition: string): boolean {
  return TARGET.test(condition);
}

export function etcdctlCondition(text: string): Condition {
  const [, target = '', quotedKey = '', comparison, quoted = ''] = CONDITION.exec(text) ?? [];
  if (comparison !== '=' && comparison !== '!=' && comparison !== '<' && comparison !== '>') {
    throw usageError(
      text,
      `is not a valid etcdctl condition, such as 'value("key") = "text"': make sure the shell preserves the quotes`,
    );
  }

  const [key, operand] = [unquote(quotedKey), unquote(quoted)];
  if (target.startsWith('val')) return when.value(key, comparison, operand);
  if (target === 'lease') {
    throw usageError(text, 'uses an unsupported lease comparison; allowed: value, version, create and mod');
  }

  if (!/^\d{1,15}$/.test(operand.toString())) throw usageError(text, 'must compare against a non-negative integer');
  const number = Number(operand.toString());
  if (target.startsWith('ver')) return when.version(key, comparison, number);
  return target.startsWith('c')
    ? when.createRevision(key, comparison, number)
    : when.modRevision(key, comparison, number);
}

/** Returns undefined for an operation that etcdctl does not have. */
export function etcdctlOperation(text: string): Operation | undefined {
  const [name, ...words] = text.match(WORD) ?? [];
  if (name !== 'put' && name !== 'get' && name !== 'del') return undefined;
  const [key, value] = words.map(unquote);
  if (key === undefined || words.length !== (name === 'put' ? 2 : 1)) {
    throw usageError(text, "is not a valid etcdctl operation: expected 'put key \"a value\"', 'get key' or 'del key'");
  }
  if (value !== undefined) return op.put(key, value);
  return name === 'get' ? op.get(key) : op.delete(key);
}

/** Returns the bytes of a word. Between double quotes, escapes are those of Go. */
function unquote(word: string): Buffer {
  const [, quote, inner = word] = /^(["'`])([^]*)\1$/.exec(word) ?? [];
  if (quote !== '"') return Buffer.from(inner);
  return Buffer.concat(
    inner.split(ESCAPE).map((part, index) => (index % 2 === 0 ? Buffer.from(part) : decodeEscape(part))),
  );
}

function decodeEscape(sequence: string): Buffer {
  const [kind, digits] = [sequence.charAt(1), sequence.slice(2)];
  if (kind === '"' || kind === '\\') return Buffer.from(kind);
  if (SIMPLE_ESCAPES.includes(kind)) return Buffer.of(FIRST_SIMPLE_ESCAPE + SIMPLE_ESCAPES.indexOf(kind));
  if (digits === '') throw usageError(sequence, 'is not a valid escape: write a backslash as \\\\');
  if (kind === 'x') return Buffer.from(digits, 'hex');
  if (kind === 'u' || kind === 'U') return Buffer.from(String.fromCodePoint(Number.parseInt(digits, 16)));
  return Buffer.of(Number.parseInt(kind + digits, 8));
}

function usageError(text: string, problem: string): CliFailure {
  return new CliFailure(EXIT.usage, `"${printable(text)}" ${problem}`);
}
