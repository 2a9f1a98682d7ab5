import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { parseKeys } from '../src/index.js';

const SECRET = Buffer.alloc(32, 0xfb);

test('a key file has keys in hexadecimal or base64, and comments', () => {
  const lines = ['\ufeff# new', SECRET.toString('hex'), '', `${SECRET.toString('base64')} # old`, '11'.repeat(32)];
  const [hex, base64, other] = parseKeys(lines.join('\r\n'), 'keys');
  assert.equal(hex?.id, base64?.id);
  assert.notEqual(hex?.id, other?.id);
  assert.doesNotMatch(inspect(hex, { showHidden: true }) + JSON.stringify(hex), /251|fb ?fb/);
});

test('a key file with a password or without a key is refused, and its text is not repeated', () => {
  assert.throws(() => parseKeys('\nhunter2', 'keys'), {
    message: /^line 2 of keys is not a key(?!.*hunter2).*openssl/,
  });
  assert.throws(() => parseKeys('# none\n', 'keys'), { kind: 'invalid-setting', message: /^keys contains no key/ });
});
