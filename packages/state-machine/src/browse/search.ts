/**
 * Finds a text in keys and values. Keys and values are bytes, so the search looks for the text's UTF-8 bytes, in either
 * case. It also finds the escapes that some programs write into JSON for characters beyond ASCII.
 */
import { prefixInterval } from '../keyspace/key-ranges.js';
import { NO_VERSION } from '../keyspace/versions.js';
import type { Key, KeyValue } from '../model/types.js';
import {
  type BrowseBounds,
  type BrowseView,
  BYTES_PER_WORK,
  type IncrementalTask,
  RESULT_KEY_BYTES_MAX,
} from './view.js';

/**
 * Bytes of a long key or value that are searched at once. A text of 256 bytes that nearly matches everywhere then takes
 * a millisecond.
 */
const WINDOW_BYTES = 4096;
/** The two JSON escapes of a surrogate pair. */
const CHARACTER_BYTES_MAX = 12;

export interface SearchQuery extends BrowseBounds {
  readonly prefix: Key;
  /** The search text: well-formed Unicode, and not empty. */
  readonly text: string;
  readonly inKeys: boolean;
  readonly inValues: boolean;
  readonly revision: number;
  /** Pagination cursor: the `next` of the previous call, or '' to start. */
  readonly from: Key;
}

/** The bytes from `start` up to `end`. */
export interface Match {
  readonly start: number;
  readonly end: number;
}

export interface Hit {
  readonly keyValue: KeyValue;
  /** The first match in the key that ends after the prefix. */
  readonly inKey: Match | undefined;
  readonly inValue: Match | undefined;
}

export interface Hits {
  readonly hits: readonly Hit[];
  /** Number of keys that were searched. */
  readonly searched: number;
  readonly next: Key | undefined;
}

export function* search(view: BrowseView, query: SearchQuery): IncrementalTask<Hits> {
  const { prefix, revision, inKeys, inValues } = query;
  const { record, versions } = view.keyspace;
  const finder = new TextMatcher(view, query.text);
  // A match within the prefix would make every key a hit. A key's full name begins there, though.
  const keyStart = Math.max(0, prefix.length + 1 - encodeURIComponent(query.text).replaceAll(/%../g, '.').length);
  const hits: Hit[] = [];
  let [searched, keyBytes] = [0, 0];

  const walk = view.walk(view.visibleIntervals([prefixInterval(prefix)], query.from), revision);
  while (walk.head !== NO_VERSION) {
    if (view.spend(1)) yield;
    const version = view.headAt(walk.head, revision) ?? (yield* view.versionAt(walk.head, revision));
    if (version !== NO_VERSION) {
      let inKey: Match | undefined;
      let inValue: Match | undefined;
      if (inKeys) {
        const key = versions.key(version);
        inKey = key.length <= WINDOW_BYTES ? finder.find(key, keyStart) : yield* finder.findInLong(key, keyStart);
      }

      if (inValues) {
        record.read(version);
        const { slabBytes, valueOffset, valueLength } = record;
        inValue =
          valueLength <= WINDOW_BYTES
            ? finder.find(view.platform.latin1(slabBytes, valueOffset, valueOffset + valueLength), 0)
            : yield* finder.findInLong(record.value(version), 0);
      }

      searched++;
      if (inKey !== undefined || inValue !== undefined) {
        const keyValue = view.keyValue(version);
        hits.push({ keyValue, inKey, inValue });
        keyBytes += keyValue.key.length;
      }
    }

    walk.next();
    if (hits.length === query.limit || keyBytes >= RESULT_KEY_BYTES_MAX || view.isOverBudget(query.workMax)) break;
  }
  return { hits, searched, next: walk.key };
}

class TextMatcher {
  readonly #view: BrowseView;
  /** Matches strings with one char per byte. The pattern has no repetition, so it cannot backtrack without bound. */
  readonly #pattern: RegExp;
  /** Upper bound for the length of a match. */
  readonly #matchBytesMax: number;
  /** Cost per searched byte. In the worst case, it grows with the length of the search text. */
  readonly #workPerByte: number;

  constructor(view: BrowseView, text: string) {
    const characters = Array.from(text, (character) => {
      const cases = [character.toLowerCase(), character.toUpperCase()].filter(
        ({ length }) => length === character.length,
      );
      return `(?:${[...new Set([character, ...cases])].map(patternOf).join('|')})`;
    });
    this.#view = view;
    this.#pattern = new RegExp(characters.join(''), 'g');
    this.#matchBytesMax = CHARACTER_BYTES_MAX * characters.length;
    this.#workPerByte = Math.ceil(characters.length / 16) / BYTES_PER_WORK;
  }

  find(bytes: string, from: number): Match | undefined {
    this.#view.work += bytes.length * this.#workPerByte;
    this.#pattern.lastIndex = from;
    const found = this.#pattern.exec(bytes);
    return found === null ? undefined : { start: found.index, end: found.index + found[0].length };
  }

  /** Searches windows that overlap, so that each match lies within one window. */
  *findInLong(bytes: string | Uint8Array, from: number): IncrementalTask<Match | undefined> {
    for (let start = from; start < bytes.length; start += WINDOW_BYTES) {
      if (this.#view.spend(0)) yield;
      const end = Math.min(bytes.length, start + WINDOW_BYTES + this.#matchBytesMax);
      const window =
        typeof bytes === 'string' ? bytes.slice(start, end) : this.#view.platform.latin1(bytes, start, end);
      const match = this.find(window, 0);
      if (match !== undefined) return { start: start + match.start, end: start + match.end };
    }
    return undefined;
  }
}

function hexOf(unit: string): string {
  return unit.charCodeAt(0).toString(16).padStart(4, '0');
}

/** Returns a regular expression for a character's UTF-8 bytes, or its JSON escapes. */
function patternOf(character: string): string {
  if (character < '\x80') return `\\u${hexOf(character)}`;
  const escapes = character
    .split('')
    .map((unit) => `\\\\u${hexOf(unit).replaceAll(/[a-f]/g, (digit) => `[${digit}${digit.toUpperCase()}]`)}`);
  return `${encodeURIComponent(character).replaceAll('%', '\\x')}|${escapes.join('')}`;
}
