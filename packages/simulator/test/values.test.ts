/** Tests how written values are abbreviated in a recorded history. A value that no client wrote is shown in full. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ValueGenerator } from '../src/checks/values.js';

const encoder = new TextEncoder();

test('ValueGenerator converts a generated value to its short text form and back without loss', () => {
  const values = new ValueGenerator();
  const texts = [values.make(1, 1, 0), values.make(1, 2, 40), values.make(12, 345, 200)];
  const written = ['1.1.', `1.2.${'x'.repeat(36)}`, `12.345.${'x'.repeat(193)}`];
  assert.deepEqual(texts, ['1.1.', '1.2.(36)', '12.345.(193)']);
  for (const [i, text] of texts.entries()) {
    assert.deepEqual(values.bytesOf(text), encoder.encode(written[i]));
    assert.equal(values.textOf(encoder.encode(written[i])), text);
  }
});

test('ValueGenerator does not abbreviate values that it did not generate', () => {
  const values = new ValueGenerator();
  const written = new TextDecoder().decode(values.bytesOf(values.make(3, 7, 30)));
  for (const other of [
    '',
    '.',
    '3',
    '3.',
    '3.7',
    '3.7.',
    '3.7.y',
    written.slice(1),
    `${written}x`,
    written.replace(/x$/, 'y'),
    '33333333.7.',
  ]) {
    assert.equal(values.textOf(encoder.encode(other)), other);
    assert.deepEqual(values.bytesOf(other), encoder.encode(other));
  }
});
