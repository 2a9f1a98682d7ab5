/** Tests that the text of a shell command never becomes root's password, and stops no cluster that has one. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { it } from 'node:test';
import { expectStatus, startCluster } from '../common/support.js';

it('an initial root password that is an unexpanded shell substitution is rejected', async (t) => {
  const cluster = await startCluster({ size: 1 });
  t.after(() => cluster.stop());
  const member = cluster.member('node1');
  const envFile = `${member.dataDirectory}.env`;
  const settings = readFileSync(envFile, 'utf8');
  const restartWith = async (password: string): Promise<void> => {
    await member.kill();
    writeFileSync(envFile, `${settings}QUORATE_ROOT_PASSWORD=${password}\n`);
    member.start();
  };
  await restartWith('$(openssl rand -hex 16)');
  await member.waitLog(/cannot enable authentication.*nothing has expanded/);
  expectStatus(await member.call({ method: 'GET', path: '/readyz' }), 503);

  await restartWith('a-real-password');
  await member.waitReady();
  await restartWith('$(openssl rand -hex 16)');
  await member.waitReady();
  await member.waitLog(/If that text is in use, change the secret/);

  await member.kill();
  member.wipe();
  member.start();
  assert.equal((await member.waitExit()).code, 1);
});
