/**
 * JSON Merge Patch (RFC 7396). Every replica applies the patch, so the output must be deterministic.
 *
 * Unpatched parts keep their original text, and numbers keep all their digits.
 */
import { UTF8_DECODER, UTF8_ENCODER } from '../common/platform.js';
import { matchBrackets, skipScalar, skipWhitespace } from './json-shape.js';

/** Largest depth of nested arrays and objects in a value or a patch. */
export const PATCH_DEPTH_MAX = 1_000;

const PARTS_MAX = 1_024;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;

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
    const isNested = first === OPEN_ARRAY || first === OPEN_OBJECT;
    this.end = isNested ? (ends[start] as number) + 1 : skipScalar(text, start);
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

  /** Returns the index of each member of an object, by name. For duplicate names, the last member wins. */
  members(): Map<string, number> {
    const text = this.#text;
    const members = new Map<string, number>();
    let at = skipWhitespace(text, this.#start + 1);
    while (at < this.end - 1) {
      const name = text.slice(at + 1, skipScalar(text, at) - 1);
      members.set(name.includes('\\') ? (JSON.parse(`"${name}"`) as string) : name, at);
      // Skip the comma or the closing brace.
      at = skipWhitespace(text, skipWhitespace(text, this.valueAt(at).end) + 1);
    }
    return members;
  }

  /** Returns a member's name as it is written, with its quotes. */
  nameAt(member: number): string {
    return this.#text.slice(member, skipScalar(this.#text, member));
  }

  valueAt(member: number): JsonSpan {
    const colon = skipWhitespace(this.#text, skipScalar(this.#text, member));
    return new JsonSpan(this.#text, this.#ends, skipWhitespace(this.#text, colon + 1));
  }
}

/** Gathers the output. Parts are joined early, because a million short texts would keep the garbage collector busy. */
class Output {
  readonly #joined: string[] = [];
  #parts: string[] = [];

  add(part: string): void {
    if (this.#parts.push(part) < PARTS_MAX) return;
    this.#joined.push(this.#parts.join(''));
    this.#parts = [];
  }

  get text(): string {
    return [...this.#joined, ...this.#parts].join('');
  }
}

/** Returns the root value, or undefined if the bytes are invalid JSON or nested too deeply. */
function parseRoot(bytes: Uint8Array): JsonSpan | undefined {
  try {
    const text = UTF8_DECODER.decode(bytes);
    const ends = matchBrackets(text, PATCH_DEPTH_MAX);
    return ends && new JsonSpan(text, ends, skipWhitespace(text, 0));
  } catch {
    return undefined;
  }
}

function write(output: Output, target: JsonSpan | undefined, patch: JsonSpan): void {
  if (!patch.isObject) {
    output.add(patch.text);
    return;
  }

  const changes = patch.members();
  let separator = '{';
  const begin = (name: string): void => {
    output.add(`${separator}${name}:`);
    separator = ',';
  };

  if (target?.isObject === true) {
    for (const [key, member] of target.members()) {
      const changed = changes.get(key);
      const change = changed === undefined ? undefined : patch.valueAt(changed);
      changes.delete(key);
      if (change?.isNull === true) continue;
      begin(target.nameAt(member));
      if (change === undefined) output.add(target.valueAt(member).text);
      else write(output, target.valueAt(member), change);
    }
  }

  for (const member of changes.values()) {
    const value = patch.valueAt(member);
    if (value.isNull) continue;
    begin(patch.nameAt(member));
    write(output, undefined, value);
  }

  output.add(separator === '{' ? '{}' : '}');
}

/**
 * Returns the patched value, or undefined if `target` or `patch` is not valid JSON. A missing target is treated as {}.
 */
export function mergePatch(target: Uint8Array | undefined, patch: Uint8Array): Uint8Array | undefined {
  const before = target && parseRoot(target);
  const change = parseRoot(patch);
  if (change === undefined || (target !== undefined && before === undefined)) return undefined;
  const output = new Output();
  write(output, before, change);
  return UTF8_ENCODER.encode(output.text);
}
