/** The calls of the area "cluster". */
import type { ClusterCalls } from '@quorate/ui/protocol/cluster';
import type { Table } from '../common/call.js';

export const CLUSTER_CALLS: Table<ClusterCalls> = {};
