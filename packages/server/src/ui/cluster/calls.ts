/**
 * The calls of the pages Overview, Members and Watchers. Changes take the same path as those of `quorate member`, with
 * the same checks.
 */
import type { Cluster } from '@quorate/member';
import type { ClusterCalls } from '@quorate/ui/protocol/cluster';
import type { EmptyObject } from '@quorate/ui/protocol/common';
import { memberIdText } from '../../common/member-id.js';
import { checks } from '../common/arguments.js';
import { type PageCall, type PageCallTable, stream, write } from '../common/call.js';
import { notFound } from '../common/errors.js';
import { streamOverview } from './stream.js';

function change(act: (cluster: Cluster, id: number) => Promise<void>): PageCall<EmptyObject, never> {
  return write<{ readonly id: string }, EmptyObject>(
    { id: checks.name },
    async ({ id }, { cluster }) => {
      const member = cluster.status().members.find((one) => memberIdText(one.id) === id);
      if (member === undefined) throw notFound('there is no member with this id; it may have been removed');
      await act(cluster, member.id);
      return {};
    },
    { needs: 'root' },
  );
}

export const CLUSTER_CALLS: PageCallTable<ClusterCalls> = {
  stream: stream(
    { watchers: checks.optional(checks.flag), slowRequests: checks.optional(checks.flag) },
    streamOverview,
    {
      purpose: 'status',
    },
  ),
  'members/transfer-leadership': change((cluster, id) => cluster.transferLeadership(id)),
  'members/promote': change((cluster, id) => cluster.promote(id)),
  'members/remove': change((cluster, id) => cluster.remove(id)),
};
