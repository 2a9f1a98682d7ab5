/** Tests that a logout on the web page ends its token in the whole cluster. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import { startCluster } from '../common/support.js';

const dir = mkdtempSync(path.join(tmpdir(), 'quorate-logout-'));
after(() => rmSync(dir, { recursive: true }));
const secretFile = path.join(dir, 'secret');
writeFileSync(secretFile, 'a shared secret that is long enough');

function send({ address }: ProcessMember, authorization: string, route: string, body: object): Promise<Response> {
  return fetch(`http://${address}/v3/${route}`, {
    method: 'POST',
    headers: { authorization },
    body: JSON.stringify(body),
  });
}

async function read(member: ProcessMember, authorization: string): Promise<number> {
  return (await send(member, authorization, 'kv/range', { key: btoa('a') })).status;
}

for (const [kind, tokens] of Object.entries({
  'simple token': {},
  'JSON Web Token': { QUORATE_AUTH_TOKEN: `jwt,sign-method=HS256,priv-key=${secretFile}` },
})) {
  test(`a logout ends one ${kind} at every member, also after a restart`, async (t) => {
    const joining = { QUORATE_JOIN_TOKEN: 'the-token-of-all-members' };
    const cluster = await startCluster({ size: 3, env: { ...STEADY_ENV, ...joining, ...tokens } });
    t.after(() => cluster.stop());
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    await quorate(['user', 'add', `root:${PASSWORD}`, '-e', follower.address]);
    await quorate(['auth', 'enable', '-e', follower.address]);
    const page = new PageClient(`http://${follower.address}/ui/`);
    const logIn = async (): Promise<string> =>
      `Bearer ${(await page.call('login', { name: 'root', password: PASSWORD })).token}`;
    const [ended, kept] = await Promise.all([logIn(), logIn()]);
    for (const member of cluster.members) assert.equal(await read(member, ended), 200);
    const watch = await send(leader, ended, 'watch', { create_request: { key: btoa('a') } });

    await page.with({ authorization: ended }).call('logout');
    await send(leader, kept, 'kv/put', { key: btoa('a'), value: btoa('later') });
    const events = await watch.text();
    assert.match(events, /invalid auth token/);
    assert.ok(!events.includes(btoa('later')));

    await follower.kill();
    follower.start();
    await follower.waitReady();
    // The linearizable read with the other token makes the member catch up.
    for (const member of cluster.members) {
      assert.deepEqual([await read(member, kept), await read(member, ended)], [200, 401]);
    }
  });
}
