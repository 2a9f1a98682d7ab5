/** Three members with TLS, users and a join token each suffer a flipped bit while a client writes. */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Client } from '@quorate/client';
import { ProcessCluster, type ProcessMember, SHORT_LIVED_NODE, STEADY_ENV } from '@quorate/testkit';
import { flipBitOf } from '@quorate/testkit/common/damage';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate } from '@quorate/testkit/servers/command-line';
import { SteadyWriter } from '../common/steady-writer.js';
import { shortLivedCommand } from '../common/support.js';

const PASSWORD = 'the password of root';
const VALUE = 'a value that is easy to find';
const WRITE_PAUSE_MS = 250;
const FLIPPING = [...SHORT_LIVED_NODE, fileURLToPath(new URL('flipping-quorate.js', import.meta.url)), 'serve'];

describe('repair of corrupted data', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-flipped-'));
  const dir = path.join(folder, 'certificates');
  const clients = new Map<string, Client>();
  let cluster: ProcessCluster;
  let writer: SteadyWriter;

  function clientOf(...members: ProcessMember[]): Client {
    const endpoints = members.map(({ address }) => `https://${address}`);
    const [ca, cert, key] = ['ca.crt', 'app.crt', 'app.key'].map((name) => readFileSync(path.join(dir, name)));
    const options = { endpoints, tls: { ca, cert, key }, auth: { user: 'root', password: PASSWORD } };
    const client = clients.get(endpoints.join()) ?? new Client(options);
    clients.set(endpoints.join(), client);
    return client;
  }

  function check(): ReturnType<typeof quorate> {
    const endpoints = cluster.addresses().join();
    return quorate(['check'], { QUORATE_TLS_DIR: dir, QUORATE_USER: `root:${PASSWORD}`, QUORATE_ENDPOINTS: endpoints });
  }

  /** Resolves with the members' ids by name, once all three are voters and none has the given id. */
  function voters(formerId?: bigint): Promise<Map<string, bigint>> {
    return cluster.waitFor(async () => {
      const { members } = await clientOf(...cluster.members).cluster.members();
      const ids = members.filter(({ id, isLearner }) => !isLearner && id !== formerId);
      return members.length === 3 && ids.length === 3 && new Map(ids.map(({ name, id }) => [name, id]));
    }, 'three members are voters');
  }

  async function hasEverything(member: ProcessMember): Promise<void> {
    await writer.goesOn();
    const client = clientOf(member);
    await cluster.waitFor(() => storeOf(client).kv.get('flipped'), `${member.name} serves`);
    assert.deepEqual(await writer.missingAt(client), []);
    assert.equal(String((await storeOf(client).kv.get('flipped'))?.value), VALUE);
  }

  before(async () => {
    const names = ['node1', 'node2', 'node3'];
    const made = await quorate(['certificates', ...names, '--client', 'app', '--host', '127.0.0.1', '--dir', dir]);
    assert.equal(made.code, 0, made.err);
    writeFileSync(path.join(folder, 'password'), `${PASSWORD}\n`);
    const env = {
      ...STEADY_ENV,
      QUORATE_TLS_DIR: dir,
      QUORATE_TLS_CLIENT_CERT_AUTH: 'false',
      QUORATE_ROOT_PASSWORD_FILE: path.join(folder, 'password'),
      QUORATE_JOIN_TOKEN: 'the-join-token-of-this-test',
    };
    // The first member has SERVICE_RAFT_LEADER and no join address, so on an empty directory it would bootstrap a
    // cluster.
    const commands = [FLIPPING];
    cluster = await ProcessCluster.create({ size: 1, command: () => commands.pop() ?? shortLivedCommand(), env });
    await cluster.addMember();
    await cluster.addMember({ env: { QUORATE_FILE_CHECK_INTERVAL: '1s' } });
    for (const member of cluster.members) member.start();
    await voters();
    await storeOf(clientOf(...cluster.members)).kv.put('flipped', VALUE);
    writer = new SteadyWriter(storeOf(clientOf(...cluster.members)), 'app/', WRITE_PAUSE_MS);
    // Damage is told from a torn write by the frames after it, so each log must go on after the value.
    await writer.goesOn();
    for (const member of cluster.members) {
      await cluster.waitFor(() => storeOf(clientOf(member)).kv.get('flipped'), 'all have it');
    }
  });

  after(async () => {
    await writer?.stop();
    await Promise.all([...clients.values()].map((client) => client.close()));
    await cluster.stop();
    rmSync(folder, { recursive: true });
  });

  it('a running member replaces a corrupted log file with a snapshot', async () => {
    const member = cluster.member('node3');
    const ids = await voters();
    // A follower serves a value before its own disk has it.
    const file = await cluster.waitFor(() => flipBitOf(VALUE, member.dataDirectory, 'wal'), 'the log has the value');
    await member.waitLog(new RegExp(`file-damaged.*${file}.*frame checksum does not match`));
    await member.waitLog(/file-replaced/);
    await member.kill('SIGKILL');
    member.start();
    await hasEverything(member);
    assert.deepEqual(await voters(), ids);
  });

  it('a member that finds its log corrupted at startup rejoins the cluster as a new member', async () => {
    const member = cluster.member('node2');
    const formerId = (await voters()).get('node2');
    await member.kill('SIGKILL');
    flipBitOf(VALUE, member.dataDirectory, 'wal');
    member.start();
    await member.waitLog(/repair-set-aside.*former-data/);
    await voters(formerId);
    await hasEverything(member);
  });

  it('corruption in memory is repaired without restarting the process', async () => {
    const member = cluster.member('node1');
    const pid = member.pid ?? assert.fail('node1 has stopped');
    const formerId = (await voters()).get('node1');
    // node2 has just been repaired. If it has copied node3, the two are one witness until a check is equal, and could
    // not outvote node1.
    await cluster.waitFor(async () => (await check()).code === 0, 'a check is equal');
    process.kill(pid, 'SIGUSR2');
    await member.waitLog(/a bit has flipped/);
    await cluster.waitFor(
      async () =>
        /^\w+ +node1 .* different$/m.test((await check()).out) ||
        member.logLines().some((line) => line.includes('repair-begun')),
      'a check finds node1',
    );
    await member.waitLog(/repair-begun.*differs from that of the majority/);
    await voters(formerId);
    await hasEverything(member);
    assert.equal(member.pid, pid);
    assert.ok(readdirSync(path.join(member.dataDirectory, 'former-data')).includes('wal'));
    await cluster.waitFor(async () => (await check()).out.includes('all 3 members are equal'), 'a check is equal');
  });
});
