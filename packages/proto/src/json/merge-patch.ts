/**
 * JSON Merge Patch (RFC 7396). Every replica applies the patch, so the output must be deterministic.
 *
 * Unpatched parts keep their original text, and numbers keep all their digits.
 */
import { UTF8_DECODER, UTF8_ENCODER } from '../common/platform.js';
import { endOfString } from './depth.js';

/** Largest depth of nested arrays and objects in a value or a patch. */
export const PATCH_DEPTH_MAX = 1_000;

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

const SPACE = /\s*/y;
const LITERAL = /[^\s,\]}]*/y;

interface Member {
  /** The property name as written in the source text, including its quotes. */
  readonly name: string;
  readonly value: JsonSpan;
}

/** The location of one value within a valid JSON document. */
class JsonSpan {
  readonly #text: string;
  /** Maps the index of each opening bracket or brace to the index of its closing counterpart. */
  readonly #ends: Int32Array;
  readonly #start: number;
  readonly end: number;

  constructor(text: string, ends: Int32Array, start: number) {
    this.#text = text;
    this.#ends = ends;
    this.#start = start;
    const first = text.charCodeAt(start);
    if (first === QUOTE) this.end = endOfString(text, start) + 1;
    else if (first === OPEN_ARRAY || first === OPEN_OBJECT) this.end = (ends[start] as number) + 1;
    else this.end = endOf(LITERAL, text, start);
  }

  get text(): string {
    return this.#text.slice(this.#start, this.end);
  }

  get isObject(): boolean {
    return this.#text.charCodeAt(this.#start) === OPEN_OBJECT;
  }

  get isNull(): boolean {
    return this.#text.charAt(this.#start) === 'n';
  }

  /** Returns an object's members by name. For duplicate names, the last member wins. */
  members(): Map<string, Member> {
    const text = this.#text;
    const members = new Map<string, Member>();
    let at = endOf(SPACE, text, this.#start + 1);
    while (at < this.end - 1) {
      const nameEnd = endOfString(text, at) + 1;
      const name = text.slice(at, nameEnd);
      const colon = endOf(SPACE, text, nameEnd);
      const value = new JsonSpan(text, this.#ends, endOf(SPACE, text, colon + 1));
      members.set(JSON.parse(name) as string, { name, value });
      // Skip the comma or the closing brace.
      at = endOf(SPACE, text, endOf(SPACE, text, value.end) + 1);
    }
    return members;
  }
}

function endOf(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start;
  pattern.test(text);
  return pattern.lastIndex;
}

/** Returns the root value, or undefined if the bytes are invalid JSON or nested too deeply. */
function jsonIn(bytes: Uint8Array): JsonSpan | undefined {
  try {
    const text = UTF8_DECODER.decode(bytes);
    const ends = endsOf(text);
    if (ends === undefined) return undefined;
    JSON.parse(text);
    return new JsonSpan(text, ends, endOf(SPACE, text, 0));
  } catch {
    return undefined;
  }
}

/**
 * Maps the index of each opening bracket to the index of its closing bracket. Returns undefined if the nesting exceeds PATCH_DEPTH_MAX.
 * Deeper nesting is refused because it could make JSON.parse run for seconds.
 */
function endsOf(text: string): Int32Array | undefined {
  const ends = new Int32Array(text.length);
  const open: number[] = [];
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      if (open.push(at) > PATCH_DEPTH_MAX) return undefined;
    } else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) ends[open.pop() ?? 0] = at;
  }
  return ends;
}

function write(parts: string[], target: JsonSpan | undefined, patch: JsonSpan): void {
  if (!patch.isObject) {
    parts.push(patch.text);
    return;
  }
  const before = target?.isObject === true ? target.members() : new Map<string, Member>();
  const changes = patch.members();
  let separator = '{';
  const begin = (name: string): void => {
    parts.push(separator, name, ':');
    separator = ',';
  };
  for (const [key, { name, value }] of before) {
    const change = changes.get(key)?.value;
    if (change?.isNull === true) continue;
    begin(name);
    if (change === undefined) parts.push(value.text);
    else write(parts, value, change);
  }
  for (const [key, { name, value }] of changes) {
    if (before.has(key) || value.isNull) continue;
    begin(name);
    write(parts, undefined, value);
  }
  parts.push(separator === '{' ? '{}' : '}');
}

/** Returns the patched value, or undefined if `target` or `patch` is not valid JSON. A missing target is treated as {}. */
export function mergePatch(target: Uint8Array | undefined, patch: Uint8Array): Uint8Array | undefined {
  const before = target && jsonIn(target);
  const change = jsonIn(patch);
  if (change === undefined || (target !== undefined && before === undefined)) return undefined;
  const parts: string[] = [];
  write(parts, before, change);
  return UTF8_ENCODER.encode(parts.join(''));
}
