/** Tests what the commands for roles print. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

test('role grant-permission prints the key range that it granted', async (t) => {
  const server = await runEtcd(t);
  await setUpAuth(server);
  const role = (words: string) =>
    quorate(['role', ...words.split(' '), '-e', server.address], { QUORATE_USER: `root:${PASSWORD}` });
  await role('add bank');
  for (const [words, expected] of [
    ['read a/', 'may read the single key "a/"'],
    ['read a/ --prefix', 'may read the keys that begin with "a/"'],
    ['write a --from-key', 'may write the keys from "a" on'],
    ['write a b', 'may write the keys from "a" to before "b"'],
    ['monitor', 'has the permission monitor'],
  ]) {
    assert.equal((await role(`grant-permission bank ${words}`)).out, `bank ${expected}\n`);
  }
});
