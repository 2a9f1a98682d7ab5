import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkReleaseNames } from '../checks/release-names.js';

const OLD = ['0', '3', '0'].join('.');
const isRefused = (file: string, text: string): boolean => [...checkReleaseNames([file], [], () => text)].length > 0;

test('a comment or a page that names a release is refused', () => {
  for (const text of [`// Release ${OLD} writes no note.`, `run(); // as in ${OLD}`, ` * Workers of ${OLD}, too`]) {
    assert.ok(isRefused('a.ts', text), text);
  }
  assert.ok(isRefused('a.md', `This began in ${OLD}.`));
});

test('a fixture, an image and an address may contain such a number', () => {
  for (const text of [`open('${OLD}');`, `// Reads keys-${OLD}.json.`, '// Listens on 0.0.0.0 or 10.0.0.1.']) {
    assert.ok(!isRefused('a.ts', text), text);
  }
  assert.ok(!isRefused('a.md', `docker run quorate:${OLD}`));
});
