/**
 * Simulates operators who restore a cluster from a backup, running one restore command per member.
 *
 * The operators sometimes pass inconsistent options by mistake, which gives members different cluster ids. Before
 * starting the cluster, they restore every member again whose cluster id differs from the first member's.
 */

import { nodePlatform } from '@quorate/io/node';
import type { MemoryDisk } from '@quorate/io/virtual';
import { idsOf, restoredToken, type StaticIds } from '@quorate/member/internal';
import { initialMemberRecord, ReplicatedState, restoredState, writeRestoredDirectory } from '@quorate/replica';
import { require } from '../checks/violation.js';
import type { Stream } from './random.js';
import type { Scenario } from './scenario.js';

const BACKUP_METADATA = { clusterId: 1, memberId: 1, term: 2, index: 3 };
const MISTAKE_CHANCE = 0.3;
const REVISION_BUMP_MAX = 1_000;

export interface MemberToRestore {
  readonly name: string;
  readonly address: string;
  readonly disk: MemoryDisk;
  start(): void;
}

export function restoreMembers(scenario: Scenario, random: Stream, members: readonly MemberToRestore[]): void {
  const listed = members.map(({ name, address }) => ({ name, peerUrls: [`http://${address}`] }));
  const idsWith = (bumpRevision: number): StaticIds =>
    idsOf(restoredToken('restored', { ...BACKUP_METADATA, bumpRevision }), listed);
  const bumpRevision = random.pick([0, 1 + random.integer(REVISION_BUMP_MAX)]);
  const ids = idsWith(bumpRevision);
  for (const [position, member] of members.entries()) {
    const isMistaken = position > 0 && random.chance(MISTAKE_CHANCE);
    const given = isMistaken ? bumpRevision + 1 + random.integer(REVISION_BUMP_MAX) : bumpRevision;
    const isNoticed = idsWith(given).clusterId !== ids.clusterId;
    restoreOne(scenario, member, ids, isNoticed ? bumpRevision : given);
  }
}

function restoreOne(scenario: Scenario, member: MemberToRestore, ids: StaticIds, bumpRevision: number): void {
  const recorded = ids.members.map(initialMemberRecord);
  const memberId = recorded.find(({ name }) => name === member.name)?.id ?? 0;
  const identity = { clusterId: ids.clusterId, memberId, name: member.name, instance: member.name };
  const state = restoredState(nodePlatform, new ReplicatedState(nodePlatform), recorded, bumpRevision);
  const io = { disk: member.disk, platform: nodePlatform };
  writeRestoredDirectory(io, identity, state, scenario.segmentBytes, (error) => {
    require(error === undefined, 'restore', () => `failed to restore ${member.name}: ${error?.message}`);
    member.start();
  });
}
