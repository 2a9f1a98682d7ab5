/** Metrics that reveal a split brain: two clusters where there should be one. */
import { memberIdText } from '../common/member-id.js';
import type { MetricRow } from './scraped.js';

export interface ClusterIdentity {
  readonly clusterId: number;
  readonly meetsSecondCluster: boolean;
}

export const CLUSTER_ROWS: readonly MetricRow<ClusterIdentity>[] = [
  [
    'quorate_cluster_info',
    'gauge',
    'Cluster ID, as a label.',
    ({ clusterId }) => [{ value: 1, labels: { cluster_id: memberIdText(clusterId) } }],
    ['cluster_id'],
  ],
  [
    'quorate_second_cluster',
    'gauge',
    'Whether this member detects a second cluster at a join address or on its peer port.',
    ({ meetsSecondCluster }) => Number(meetsSecondCluster),
  ],
];
