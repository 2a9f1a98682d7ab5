/**
 * Tests that whole clusters of old cluster versions start on the present code. fixtures/README.md describes their
 * data.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import type { MemberStatus } from '@quorate/member';
import { ProcessCluster, type ProcessMember } from '@quorate/testkit';
import { unpack } from '@quorate/testkit/releases/frozen';
import { momentOf, ROOT_USER, type StateAtRevision } from '@quorate/testkit/releases/state';
import { quorate } from '@quorate/testkit/servers/command-line';
import { VERSIONS } from '@quorate/transport/wire';
import { shortLivedCommand } from '../common/support.js';

/** The file `expected.json` beside the members' directories. */
interface StoppedCluster {
  readonly leader: string;
  readonly latest: StateAtRevision;
}

const ENV = { QUORATE_SEGMENT_BYTES: '65536', QUORATE_JOIN_TOKEN: 'the-token-of-all-members' };
const LOGIN = `${ROOT_USER.user}:${ROOT_USER.password}`;

async function versionAt({ address }: ProcessMember, isAuthEnabled: boolean): Promise<number> {
  const headers = isAuthEnabled ? { authorization: `Basic ${Buffer.from(LOGIN).toString('base64')}` } : {};
  const response = await fetch(`http://${address}/cluster/status`, { headers });
  return ((await response.json()) as Partial<MemberStatus>).clusterVersion ?? 0;
}

for (const [release, version] of [
  ['0.1.0', 1],
  ['0.3.0', 2],
  ['0.3.0', 3],
  ['0.9.0', 8],
] as const) {
  test(`a cluster of version ${version} starts without its leader, serves all its keys, and passes a check`, async (t) => {
    const root = mkdtempSync(path.join(tmpdir(), 'quorate-stopped-'));
    unpack('cluster', release, root);
    const folder = path.join(root, `version-${version}`);
    const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, folder, env: ENV });
    t.after(() => cluster.stop().finally(() => rmSync(root, { recursive: true })));
    const { leader, latest } = JSON.parse(readFileSync(path.join(folder, 'expected.json'), 'utf8')) as StoppedCluster;
    const { isAuthEnabled } = latest.state;

    const servesAll = async (member: ProcessMember): Promise<void> => {
      await member.waitReady();
      await cluster.waitFor(
        async () => (await versionAt(member, isAuthEnabled)) >= VERSIONS.lowest,
        'the version rises',
      );
      await using store = await connect({ endpoints: [member.address], ...(isAuthEnabled && { auth: ROOT_USER }) });
      assert.deepEqual(await momentOf(store), latest, member.name);
    };

    // The majority needs the follower that is behind, so that one must catch up on entries of the old version.
    const absent = cluster.member(leader);
    const majority = cluster.members.filter((member) => member !== absent);
    for (const member of majority) member.start();
    for (const member of majority) await servesAll(member);

    absent.start();
    await servesAll(absent);
    const { code, out, err } = await quorate(
      ['check', '-e', absent.address],
      isAuthEnabled ? { QUORATE_USER: LOGIN } : {},
    );
    assert.equal(code, 0, out + err);
    assert.match(out, /all 3 members are equal/);
  });
}
