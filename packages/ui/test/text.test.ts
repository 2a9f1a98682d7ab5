/** Tests how keys become text that cannot mislead. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromBase64, piecesOf, shellQuote, toBase64, visibleText } from '../src/common/text.js';

test('ordinary text in any writing system is left unchanged', () => {
  for (const text of ['config/a b', 'größe/日本語/שלום/🙂', '<b>&amp;</b>']) {
    assert.deepEqual(piecesOf(text), [{ text, isEscape: false }]);
  }
});

test('characters that hide or reorder text are escaped', () => {
  assert.equal(visibleText('a\u202etxt.exe'), 'a\\u{202e}txt.exe');
  assert.equal(visibleText('a\0\n\t\x7f'), 'a\\x00\\n\\t\\x7f');
  assert.equal(visibleText('a\u200bb\u00a0c\u3164\u{e0041}'), 'a\\u{200b}b\\u{a0}c\\u{3164}\\u{e0041}');
  assert.equal(visibleText(' a b '), '\\x20a b\\x20');
});

test('a decomposed character looks different from the composed one', () => {
  assert.deepEqual(
    ['caf\u00e9', 'cafe\u0301', 'हिंदी'].map((one) => visibleText(one)),
    ['café', 'cafe\\u{301}', 'हिंदी'],
  );
});

test('an escaped newline is distinguishable from a literal backslash followed by "n"', () => {
  assert.deepEqual(piecesOf('\n'), [{ text: '\\n', isEscape: true }]);
  assert.deepEqual(piecesOf('\\n'), [{ text: '\\n', isEscape: false }]);
});

test('the readable parts of invalid UTF-8 are still displayed', () => {
  assert.equal(visibleText({ base64: toBase64(Uint8Array.of(0x61, 0x2f, 0xff, 0)) }), 'a/\\xff\\x00');
});

test('a megabyte of data round-trips through base64', () => {
  const bytes = Uint8Array.from({ length: 2 ** 20 }, (_, at) => at % 251);
  assert.equal(toBase64(bytes), Buffer.from(bytes).toString('base64'));
  assert.deepEqual(fromBase64(toBase64(bytes)), bytes);
});

test('shellQuote() quotes empty words and words with shell metacharacters', () => {
  assert.deepEqual(['a/b', '', '$(x)', "it's"].map(shellQuote), ['a/b', "''", "'$(x)'", "'it'\\''s'"]);
});

test('shellQuote() escapes characters that a terminal would interpret', () => {
  // Ctrl-U erases the line so far, including the opening quote.
  assert.equal(shellQuote('a\x15id\n'), String.raw`'a'$'\x15''id'$'\x0a'''`);
  assert.equal(shellQuote('\u202e'), String.raw`''$'\xe2\x80\xae'''`);
  assert.equal(shellQuote('a\\'), String.raw`'a'\\''`);
});
