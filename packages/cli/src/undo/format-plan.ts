/** Shows a plan: one line for each key, safe for a terminal. */
import { isUtf8 } from 'node:buffer';
import { printable } from '@quorate/server/common';
import { jsonField } from '../keys/keys.js';
import { SHOWN_BYTES, type UndoPlan, type UndoWrite } from './plan.js';

/** Matches the part of a value that is displayed. SHOWN_BYTES is large enough for more characters than these. */
const VALUE_START = /^.{0,32}/su;
const SEQUENCE_BYTES_MAX = 4;
const ESCAPE_BASE = 0xdc00;

/** Bytes that are not UTF-8 appear as `\xff`. */
export function keyText(key: Buffer): string {
  return escaped(isUtf8(key) ? key.toString() : textOfBytes(key));
}

/** Decodes UTF-8, and maps each invalid byte to a lone surrogate, which never occurs in valid text. */
function textOfBytes(bytes: Buffer): string {
  let text = '';
  let at = 0;
  while (at < bytes.length) {
    const length = sequenceLength(bytes, at);
    text +=
      length === 0 ? String.fromCharCode(ESCAPE_BASE + (bytes[at] as number)) : bytes.toString('utf8', at, at + length);
    at += Math.max(1, length);
  }
  return text;
}

/** Returns the byte length of the UTF-8 character at `at`, or 0 if no valid character starts there. */
function sequenceLength(bytes: Buffer, at: number): number {
  for (let length = 1; length <= SEQUENCE_BYTES_MAX && at + length <= bytes.length; length += 1) {
    if (isUtf8(bytes.subarray(at, at + length))) return length;
  }
  return 0;
}

function escaped(text: string): string {
  return printable(text.replace(/[\udc80-\udcff]/gu, (byte) => `\\x${byte.charCodeAt(0).toString(16).slice(2)}`));
}

function valueText(value: Buffer): string {
  const bytes = value.subarray(0, SHOWN_BYTES);
  const text = isUtf8(bytes) ? bytes.toString() : textOfBytes(bytes);
  const start = VALUE_START.exec(text)?.[0] ?? '';
  return `"${escaped(start)}"${start === text ? '' : '...'}`;
}

export function lineOf({ kind, key, value, present, shownFrom }: UndoWrite): string {
  switch (kind) {
    case 'create':
      return `+ ${keyText(key)}  ${valueText(value)}`;
    case 'change': {
      const cut = shownFrom > 0 ? '...' : '';
      return `~ ${keyText(key)}  ${cut}${valueText(present)} -> ${cut}${valueText(value.subarray(shownFrom))}`;
    }
    case 'delete':
      return `- ${keyText(key)}  ${valueText(present)}`;
    case 'leased':
      return `! ${keyText(key)}  skipped: has or had a lease`;
    case 'recipe':
      return `! ${keyText(key)}  skipped: a record of Quorate's recipes`;
    default:
      return kind satisfies never;
  }
}

export function jsonOf({ kind, key, value }: UndoWrite): string {
  const hasValue = kind === 'create' || kind === 'change';
  return JSON.stringify({ kind, ...jsonField('key', key), ...(hasValue && jsonField('value', value)) });
}

export function summaryOf({ counts }: UndoPlan): string {
  const skipped = counts.leased + counts.recipe;
  return `${counts.create} to bring back, ${counts.change} to change, ${counts.delete} to delete, ${skipped} skipped`;
}
