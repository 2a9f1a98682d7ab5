import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';

/** Prints what each lookup gives, and whether it has started a request to the system's resolver. */
const PROGRAM = `
import { createHook } from 'node:async_hooks';
import { lookup, lookupService, reverse } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';

let isAsked;
createHook({ init: (_, type) => (isAsked ||= /^(GETADDRINFO|GETNAMEINFO|QUERY)/.test(type)) }).enable();
for (const call of [
  () => lookup('localhost'),
  () => lookup('made-up.invalid'),
  () => once(connect(1, 'made-up.invalid'), 'connect'),
  () => lookupService('127.9.9.9', 0),
  () => reverse('127.9.9.9'),
]) {
  isAsked = false;
  console.log(await call().then(() => 'found', (error) => error.code), isAsked ? 'by the system' : 'by the stub');
}`;

test("a test's child process gives no made-up name or address to the system's resolver", async () => {
  // Without the stub, the program would send its names to a name server.
  assert.match(process.env['NODE_OPTIONS'] ?? '', /stub-resolver/, 'run this file through `npm test`');
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', PROGRAM]);
  assert.equal(stdout, `found by the system\n${'ENOTFOUND by the stub\n'.repeat(4)}`);
});
