/**
 * Three members, one of which gets the leader's entries late. A client that reads there without a quorum misses recent
 * writes.
 */
import { Client } from '@quorate/client';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { STEADY_FLAGS } from '@quorate/testkit/processes/etcd-servers';
import { startLinked } from '@quorate/testkit/servers/linked-servers';

const LAG_MS = 25;

/** Returns the endpoints: the follower that lags, the other follower, and the leader. */
export async function startWithLaggingFollower(cleanUp: { after(step: () => unknown): void }): Promise<string[]> {
  const linked = await startLinked(QUORATE_ETCD, 1, STEADY_FLAGS);
  cleanUp.after(() => linked.stop());
  const endpoints = [...linked.servers.endpoints];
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
  for (const link of linked.links) link.delayMs = LAG_MS;
  return endpoints;
}
