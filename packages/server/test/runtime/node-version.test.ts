/** Tests that the executables accept exactly the Node.js versions that the package declares. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { NODE_VERSIONS, serverProblem, versionProblem } from '../../src/runtime/node-version.js';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));

test('unsupported Node.js versions are rejected with an explanation', () => {
  for (const good of ['20.19.0', '20.20.2', '22.12.0', '22.24.0', '23.0.0', '24.1.0', '26.0.0']) {
    assert.equal(versionProblem(good), undefined, good);
  }
  for (const bad of ['18.20.8', '20.18.3', '21.7.3', '22.0.0', '22.11.0']) {
    assert.match(versionProblem(bad) ?? '', new RegExp(`^Quorate requires Node\\.js .*; this is Node\\.js ${bad}$`));
  }
});

test('the server refuses to run on Bun', () => {
  assert.equal(serverProblem(process.versions), undefined);
  assert.match(
    serverProblem({ ...process.versions, bun: '1.5.0' }) ?? '',
    /does not run on Bun .*: start it with Node/,
  );
});

test('the package declares the same versions', () => {
  assert.equal(JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')).engines.node, NODE_VERSIONS);
});
