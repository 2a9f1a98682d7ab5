/** Followers send each other nothing, so only the transport can tell that a link between two of them is back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { EtcdServers, freePorts, httpCall, QUORATE_ETCD, STEADY_FLAGS, waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';

/** A removal needs voters that have been connected for 5 s, and a busy machine may delay their handshakes. */
const STABLE_MS = 9_000;

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader: string;
}

async function call(address: string, route: string, body: object = {}): Promise<unknown> {
  const result = await httpCall({ address, method: 'POST', path: `/v3/${route}`, body });
  assert.ok(result.kind === 'answer' && result.status === 200, JSON.stringify(result));
  return JSON.parse(result.body);
}

test('a new leader removes a member, although its link to another follower was once reset', async (t) => {
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  let dials = 0;
  const dial = (peer: string): string => {
    dials += 1;
    return peer;
  };
  const links = await Promise.all(peers.map((peer) => Link.to(() => dial(peer))));
  t.after(() => Promise.all(links.map((link) => link.close())));
  const servers = await EtcdServers.start({
    command: QUORATE_ETCD,
    members: 3,
    flags: { ...STEADY_FLAGS, 'initial-cluster': links.map(({ endpoint }, at) => `m${at}=http://${endpoint}`).join() },
    ownFlags: (at) => ({
      'listen-peer-urls': `http://${peers[at]}`,
      'initial-advertise-peer-urls': `http://${links[at]?.endpoint}`,
    }),
  });
  t.after(() => servers.stop());

  const members = await Promise.all(
    servers.endpoints.map(async (address, at) => {
      const { header, leader } = (await call(address, 'maintenance/status')) as Status;
      return { address, id: header.member_id, isLeader: header.member_id === leader, link: links[at] };
    }),
  );
  const leader = members.find(({ isLeader }) => isLeader);
  const [next, other] = members.filter(({ isLeader }) => !isLeader);
  assert.ok(leader && next && other?.link);

  const { link } = other;
  await waitUntil(() => link.connections === 4, 'both peers have opened both channels');
  const before = dials;
  link.cut();
  await waitUntil(() => dials >= before + 4 && link.connections === 4, 'the links are back');
  await sleep(STABLE_MS);

  await call(leader.address, 'maintenance/transfer-leadership', { targetID: next.id });
  await call(next.address, 'cluster/member/remove', { ID: leader.id });
});
