/** Tests the limit on a user's leases, and how root finds and revokes them with the command line. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Client } from '@quorate/client';
import { storeOf } from '@quorate/testkit/common/store-of';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';
import { startCluster } from '../common/support.js';

const PASSWORD = 'correct horse battery';

test("leases are limited per user, and root can list and revoke a deleted user's leases", async (t) => {
  const cluster = await startCluster({ size: 1, env: { QUORATE_USER_LEASES_MAX: '100' } });
  t.after(() => cluster.stop());
  const { address } = cluster.members[0] ?? assert.fail();
  const clientOf = (user?: string): Client => {
    const client = new Client({ endpoints: [address], ...(user && { auth: { user, password: PASSWORD } }) });
    t.after(() => client.close());
    return client;
  };
  const as = (user: string, ...argv: string[]): Promise<CliResult> =>
    quorate(['user', ...argv, '-e', address], { QUORATE_USER: `${user}:${PASSWORD}` });
  const { auth } = clientOf();
  for (const user of ['root', 'anna', 'jörg']) await auth.addUser(user, PASSWORD);
  await auth.grantRole('root', 'root');
  await auth.enable();
  await storeOf(clientOf('anna')).leases.grant(1_000, { id: 7n, keepAlive: false });
  const { leases } = storeOf(clientOf('jörg'));
  const grant = (): Promise<unknown> => leases.grant(1_000, { keepAlive: false });
  await Promise.all(Array.from({ length: 100 }, grant));
  await assert.rejects(grant(), { kind: 'invalid', message: /has 100 leases and the limit is 100: revoke unused/ });

  await as('root', 'delete', 'jörg');
  assert.equal((await as('root', 'leases')).out, 'USER  LEASES\njörg  100\nanna  1\n');
  assert.equal((await as('root', 'leases', 'anna')).out, '7\n');
  assert.match((await as('anna', 'revoke-leases', 'jörg')).err, /permission denied/);
  assert.equal((await as('root', 'revoke-leases', 'jörg')).out, 'revoked 100 leases of jörg\n');
  assert.deepEqual(JSON.parse((await as('root', 'leases', '--json')).out), { users: [{ user: 'anna', leases: 1 }] });
});
