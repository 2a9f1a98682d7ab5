/** The calls of the area "cluster". */
export type ClusterCalls = Record<never, never>;
