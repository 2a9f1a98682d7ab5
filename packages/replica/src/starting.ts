/** Starting a member, for this repository's own packages: its options, its data directory, and the decision to bootstrap. */

export { restoredToken, type StaticIds } from './adapters/system/member-ids.js';
export { MEMBER_DATA } from './core/boot/boot.js';
export type { BackupAnswer } from './core/boot/boot-steps.js';
export {
  type BootstrapPlan,
  type Cofounder,
  type Finding,
  foundersToken,
  mayBootstrap,
  mustWithdraw,
  remembered,
} from './core/boot/may-bootstrap.js';
export { ANY_CLUSTER, type SecondCluster, secondCluster } from './core/members/second-cluster.js';
export { declareRoot } from './embedded/declared-auth.js';
export { checks, invalidArgument } from './member/arguments/kinds.js';
export { memoryThere } from './member/arguments/memory-quota.js';
export { type MemberSettings, memberSettings, openOptions } from './member/arguments/options.js';
export { unusable } from './member/interface/data-directory.js';
export { open } from './member/member.js';
export { absolute } from './member/start/open-directory.js';
