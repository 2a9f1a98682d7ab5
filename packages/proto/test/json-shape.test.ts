/** A stored log has merges that JSON.parse has checked, so the check must agree with JSON.parse on every text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { matchBrackets } from '../src/json/json-shape.js';

const CHARACTERS = '{}[],:"\\/ \n\r\t\0\f\x1f\x7f\xa0\u2028\ufeff019-+.eEubx'.split('');
const pieces = fc.constantFrom(
  ...CHARACTERS,
  '"a"',
  '"a":',
  'true',
  'false',
  'null',
  'nul',
  '\\u00e9',
  '\\u00g',
  '{}',
  '[]',
);

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const agrees = (text: string): void =>
  assert.equal(matchBrackets(text, 100) !== undefined, isJson(text), JSON.stringify(text));

test('the JSON validator agrees with JSON.parse on random token sequences', () => {
  const property = fc.property(fc.array(pieces, { maxLength: 6 }), (some) => {
    for (const [before, after] of [
      ['', ''],
      ['[', ']'],
      ['{"a":', '}'],
      ['{', '}'],
      ['"', '"'],
    ]) {
      agrees(before + some.join('') + after);
    }
  });
  fc.assert(property, { numRuns: 4_000 });
});

test('the JSON validator agrees with JSON.parse after a token is added or a character removed', () => {
  const property = fc.property(fc.json({ maxDepth: 3 }), fc.nat(), pieces, (text, place, piece) => {
    const at = place % (text.length + 1);
    for (const one of [text, text.slice(0, at) + piece + text.slice(at), text.slice(0, at) + text.slice(at + 1)]) {
      agrees(one);
    }
  });
  fc.assert(property, { numRuns: 2_000 });
});
