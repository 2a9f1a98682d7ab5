import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPackageCommands } from '../checks/package-commands.js';

const isReported = (line: string): boolean => [...checkPackageCommands(['page.md'], () => line)].length > 0;

test("a command that could fetch somebody else's package is reported", () => {
  for (const line of [
    'npx quorate dev',
    'write `npx.cmd quorate`',
    'npx tsc',
    'npm exec -- quorate',
    'pnpm dlx quorate',
    'Run npm install quorate.',
    'npm i -g express "quorate@1.2.3"',
    'yarn global add quorate-etcd',
    'bun add @quorate/client',
    'deno run npm:quorate',
  ]) {
    assert.ok(isReported(line), line);
  }
});

test('an archive, an alias and an installed program are allowed', () => {
  for (const line of [
    'npm install ./archives/quorate-1.2.3.tgz && quorate dev',
    'npm install quorate@npm:@example/quorate',
    'node_modules/.bin/quorate dev',
    'run `npm install express` beside quorate',
  ]) {
    assert.ok(!isReported(line), line);
  }
});
