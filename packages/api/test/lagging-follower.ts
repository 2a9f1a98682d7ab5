/** Three members, one of which gets the leader's entries late. A client that reads there without a quorum misses recent writes. */
import { Client } from '@quorate/client';
import { EtcdServers, freePorts, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { STEADY_FLAGS } from '@quorate/testkit/processes/etcd-servers';
import { Link } from '@quorate/testkit/servers/link';

const LAG_MS = 25;

/** Returns the endpoints: the follower that lags, the other follower, and the leader. */
export async function startWithLaggingFollower(cleanUp: { after(step: () => unknown): void }): Promise<string[]> {
  const [behindLink, ...others] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const link = await Link.to(behindLink ?? '');
  cleanUp.after(() => link.close());
  const [listening, advertised] = [behindLink, link.endpoint].map((first) =>
    [first, ...others].map((address) => `http://${address}`),
  ) as [string[], string[]];
  const servers = await EtcdServers.start({
    command: QUORATE_ETCD,
    members: 3,
    flags: { ...STEADY_FLAGS, 'initial-cluster': advertised.map((url, at) => `m${at}=${url}`).join() },
    ownFlags: (at) => ({
      'listen-peer-urls': listening[at] ?? '',
      'initial-advertise-peer-urls': advertised[at] ?? '',
    }),
  });
  cleanUp.after(() => servers.stop());
  const endpoints = [...servers.endpoints];
  const operator = new Client({ endpoints });
  cleanUp.after(() => operator.close());
  await waitUntil(async () => {
    const all = await Promise.all(endpoints.map((endpoint) => operator.maintenance.status({ endpoint })));
    const last = all[2]?.memberId ?? 0n;
    if (all.every(({ leaderId }) => leaderId === last)) return true;
    const endpoint = endpoints[all.findIndex(({ leaderId, memberId }) => leaderId === memberId)] ?? '';
    await operator.maintenance.moveLeader(last, { endpoint });
    return false;
  }, 'the last member leads');
  link.delayMs = LAG_MS;
  return endpoints;
}
