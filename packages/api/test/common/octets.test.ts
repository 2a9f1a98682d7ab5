/** Tests that the byte arrays which the client returns in browsers behave like a Node.js Buffer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TextBytes } from '@quorate/store/common/octets';

test("the browser's Buffer substitute decodes and compares bytes like a Node.js Buffer", () => {
  const samples = [Buffer.from(''), Buffer.from('\ufeffhé'), Buffer.from(Array.from({ length: 256 }, (_, at) => at))];
  const encodings = [undefined, ...'utf8 UTF-8 hex base64 base64url latin1 binary ascii utf16le ucs2'.split(' ')];
  for (const buffer of samples) {
    const bytes = new TextBytes(buffer);
    for (const encoding of encodings as BufferEncoding[]) {
      assert.equal(bytes.toString(encoding), buffer.toString(encoding));
      assert.equal(bytes.toString(encoding, 1, 4), buffer.toString(encoding, 1, 4));
    }
    for (const other of samples) {
      assert.deepEqual([bytes.equals(other), bytes.compare(other)], [buffer.equals(other), buffer.compare(other)]);
    }
    assert.throws(() => bytes.toString('base32'), { name: 'TypeError', code: 'ERR_UNKNOWN_ENCODING' });
  }
});
