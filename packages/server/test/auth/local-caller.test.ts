/** Tests which callers count as being on the member's own machine. */
import assert from 'node:assert/strict';
import os from 'node:os';
import { it } from 'node:test';
import { isLocalCaller } from '../../src/auth/local-caller.js';

it("only loopback and the machine's own addresses count as local", () => {
  const own = Object.values(os.networkInterfaces()).flatMap((entries = []) => entries.map(({ address }) => address));
  for (const host of ['127.0.0.1', '::1', '::ffff:127.0.0.2', ...own]) assert.ok(isLocalCaller(`${host}:5`), host);
  for (const other of ['203.0.113.9:5', '::ffff:203.0.113.9:5', '127::1:5', '::11:5', ':0', '', undefined]) {
    assert.equal(isLocalCaller(other), false, other);
  }
});
