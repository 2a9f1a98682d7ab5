/** Tests how `make freeze` extends the list of released names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReleaseVersion } from '../src/releases/frozen.js';
import { formatNames, releasedNames, withRelease } from '../src/releases/names.js';

const LIST = '0.9.0\n\n[flags.txt]\n0.9.0 get --json\n';

function freeze(text: string, version: ReleaseVersion, ...flags: readonly string[]): string {
  const list = withRelease(releasedNames(text), version, new Map([['flags.txt', flags]]));
  return formatNames(list).replaceAll(/^#.*\n/gm, '');
}

test('each public API name is recorded with the release that introduced it', () => {
  assert.equal(
    freeze(LIST, '0.10.0', 'put', 'get --json'),
    '0.9.0 0.10.0\n\n[flags.txt]\n0.9.0 get --json\n0.10.0 put\n',
  );
  assert.equal(freeze(LIST, '0.8.0', 'get --json'), '0.8.0 0.9.0\n\n[flags.txt]\n0.8.0 get --json\n');
});

test('a public API name remains recorded even if a later release removes it', () => {
  assert.equal(freeze(LIST, '0.10.0'), '0.9.0 0.10.0\n\n[flags.txt]\n0.9.0 get --json\n');
});

test('recording the same release again replaces its list of public API names', () => {
  assert.equal(freeze(freeze(LIST, '0.10.0', 'draft'), '0.10.0', 'put'), freeze(LIST, '0.10.0', 'put'));
});
