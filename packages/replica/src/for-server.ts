/** Exports that only this repository's server needs. Separate from internal.ts because they depend on @types/node. */

export { declareRoot } from './embedded/declared-auth.js';
export { clusterThrough } from './member/member-cluster.js';
