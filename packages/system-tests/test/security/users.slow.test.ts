/** Tests that auth tokens work on every member and after a restart, and that members never write a secret anywhere. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { type ProcessCluster, type ProcessMember, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { startCluster } from '../common/support.js';

const ROOT_PASSWORD = 'the-password-of-root-7261';
const WRONG_PASSWORD = 'a-guess-that-is-wrong-9913';
const VALUE = 'a-value-that-no-audit-log-repeats-5521';

function filesIn(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name));
}

function isAudit(file: string): boolean {
  return file.endsWith('audit.jsonl');
}

describe('authentication in a cluster', () => {
  let cluster: ProcessCluster;
  let token = '';
  const clients: Client[] = [];
  const clientOf = ({ address }: ProcessMember, password?: string): Client => {
    const client = new Client({ endpoints: [address], ...(password && { auth: { user: 'root', password } }) });
    clients.push(client);
    return client;
  };
  const put = (member: ProcessMember, metadata: Readonly<Record<string, string>>): Promise<unknown> =>
    clientOf(member).call(
      SERVICES['etcdserverpb.KV'].Put,
      { key: Buffer.from('key'), value: Buffer.from(VALUE) },
      { metadata },
    );

  before(async () => {
    const env = { ...STEADY_ENV, QUORATE_LOG_LEVEL: 'trace', QUORATE_AUDIT_LOG: 'audit.jsonl' };
    cluster = await startCluster({ size: 3, env });
  });
  after(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster?.stop();
  });

  it('every member accepts an issued token, even after a restart', async () => {
    const [one, two, three] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
    const { auth } = clientOf(one);
    await auth.addUser('root', ROOT_PASSWORD);
    await auth.grantRole('root', 'root');
    await auth.enable();
    const request = { name: 'root', password: ROOT_PASSWORD };
    ({ token } = await clientOf(one).call(SERVICES['etcdserverpb.Auth'].Authenticate, request));
    await three.kill('SIGKILL');
    three.start();
    const isBack = (): Promise<boolean> =>
      put(three, { token }).then(
        () => true,
        () => false,
      );
    await waitUntil(isBack, 'the restarted member accepts the token');
    for (const member of [one, two, three]) {
      await put(member, { token });
      await assert.rejects(put(member, {}), /user name is empty/u);
      await assert.rejects(put(member, { token: `${token}x` }), /invalid auth token/u);
    }
    await storeOf(clientOf(two, ROOT_PASSWORD)).kv.put('other', VALUE);
    await assert.rejects(storeOf(clientOf(two, WRONG_PASSWORD)).kv.put('other', VALUE), /authentication failed/u);
  });

  it('data files and logs contain no plaintext passwords or tokens', async () => {
    const auditText = (): string =>
      filesIn(cluster.folder)
        .filter(isAudit)
        .map((file) => readFileSync(file, 'latin1'))
        .join('');
    await waitUntil(() => auditText().includes('invalid user ID'), 'the last refusal is recorded');
    const files = filesIn(cluster.folder).filter((file) => !file.endsWith('.env'));
    const audit = auditText();
    const logs = cluster.members.map((member) => member.logText(100_000));
    for (const secret of [ROOT_PASSWORD, WRONG_PASSWORD, token]) {
      const leaks = files.filter((file) => readFileSync(file).includes(secret));
      assert.deepEqual(leaks, []);
      for (const text of logs) assert.equal(text.includes(secret), false);
    }
    assert.equal(audit.includes(VALUE), false);
    const lines = audit
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Entry);
    const isThere = (expected: Partial<Entry>): boolean =>
      lines.some((line) => Object.entries(expected).every(([name, value]) => line[name as keyof Entry] === value));
    assert.ok(isThere({ user: 'root', call: 'Put', outcome: 'ok' }));
    assert.ok(isThere({ user: undefined, call: 'Put', outcome: 'etcdserver: user name is empty' }));
    assert.ok(
      isThere({ call: 'Authenticate', outcome: 'etcdserver: authentication failed, invalid user ID or password' }),
    );
    assert.ok(lines.every(({ time, address }) => Date.parse(time) > 0 && /^\S+:\d+$/.test(address)));
  });
});

interface Entry {
  readonly time: string;
  readonly user?: string | undefined;
  readonly address: string;
  readonly call: string;
  readonly outcome: string;
}
