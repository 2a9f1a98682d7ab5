/** Mutants that take a slow disk or link for a dead one, or a dead one for a slow one. */
import {
  type Edit,
  inRaft,
  inReplica,
  inTransport,
  type Mutant,
  raftTest,
  replicaTest,
  transportTest,
} from '../mutant.js';

const IN_CORE = raftTest('slow-disks');
const IN_TRANSFER = replicaTest('snapshots/snapshot-transfer.slow');
const IN_SLOW_RUN = 'packages/simulator/dist/test/slow-run.slow.test.js';
const SENDER = 'snapshots/snapshot-sender';
const RECEIVER = 'snapshots/snapshot-receiver';

function slow(name: string, planted: string, test: string, edit: Edit): Mutant {
  const outOfReach = 'its ordinary runs demand progress only after the faults have ended';
  return { bug: 'own', name, planted, kind: 'liveness', edits: [edit], test, outOfReach };
}

export const slowness: readonly Mutant[] = [
  slow(
    'resigns-over-any-slow-sync',
    'leader: a sync that outlasts the election timeout makes it resign',
    IN_SLOW_RUN,
    inRaft('leader', 'if (checkSlowDisk(core))', 'if (core.isDiskStalled)'),
  ),
  slow(
    'lone-leader-resigns',
    'slow disk: a leader resigns although it hears no other voter',
    IN_CORE,
    inRaft('slow-disk', 'responsive.length === 0', 'false'),
  ),
  slow(
    'resigns-for-equal-disks',
    'slow disk: a leader resigns for disks that are barely faster',
    IN_CORE,
    inRaft('slow-disk', 'SLOWER_FACTOR = 3', 'SLOWER_FACTOR = 1'),
  ),
  slow(
    'resigns-for-one-fast-voter',
    'slow disk: a leader resigns for any faster voter',
    IN_CORE,
    inRaft('slow-disk', 'Math.min(...responsive', 'Math.max(...responsive'),
  ),
  slow(
    'resigns-only-for-majority',
    'slow disk: a leader stays although all voters that it hears are faster',
    IN_CORE,
    inRaft('slow-disk', 'Math.min(...responsive', 'Math.min(0, ...responsive'),
  ),
  slow(
    'resigns-only-for-all',
    'slow disk: a leader stays although a majority is faster',
    IN_CORE,
    inRaft('slow-disk', 'Math.max(atMajority,', 'Math.max(0,'),
  ),
  slow(
    'dead-disk-leads-for-ever',
    'slow disk: a write may take any time',
    IN_CORE,
    inRaft('slow-disk', 'DEAD_DISK_TIMEOUTS = 32', 'DEAD_DISK_TIMEOUTS = Infinity'),
  ),
  slow(
    'compares-write-without-entries',
    'slow disk: a leader resigns over the sync of a commit index',
    IN_CORE,
    inRaft('slow-disk', 'firstBeyond(log.persistedIndex)', 'oldest'),
  ),
  slow(
    'silent-during-config-sync',
    'follower: no heartbeat gets a response while the commit of a membership change is synced',
    IN_CORE,
    inRaft('follower', 'waits && core.writingTicks', 'false && core.writingTicks'),
  ),
  slow(
    'timeout-never-doubles',
    'election: a candidate keeps the plain timeout',
    IN_SLOW_RUN,
    inRaft('election', 'DOUBLINGS_MAX = 5', 'DOUBLINGS_MAX = 0'),
  ),
  slow(
    'timeout-doubles-for-ever',
    'election: a candidate’s timeout has no limit',
    IN_CORE,
    inRaft('election', 'DOUBLINGS_MAX = 5', 'DOUBLINGS_MAX = 50'),
  ),
  slow(
    'timeout-doubles-in-every-role',
    'election: followers and pre-candidates double their timeout too',
    IN_CORE,
    inRaft('election', "core.role === 'candidate' ?", 'core.leaderlessTerms > 0 ?'),
  ),
  slow(
    'timeout-stays-doubled',
    'election: a leader does not reset the doubling',
    IN_CORE,
    inRaft('election', 'core.leaderlessTerms = 0;', ';'),
  ),
  slow(
    'candidate-asks-once',
    'election: a candidate with a doubled timeout does not repeat its requests',
    IN_CORE,
    inRaft('raft', 'tickCandidate(core);', ';'),
  ),
  slow(
    'split-vote-waits-for-dead',
    'election: a candidate waits its doubled timeout for an unreachable voter',
    IN_CORE,
    inRaft('raft', 'countUnreachable(this.core, id);', ';'),
  ),
  slow(
    'pre-votes-pile-up',
    'election: a voter grants all pre-votes of a long sync at its end',
    IN_CORE,
    inRaft('election', 'core.waitingPreVote.to === from', 'true'),
  ),
  slow(
    'probe-repeats-entries',
    'replication: each heartbeat repeats the entries of an unanswered probe',
    IN_SLOW_RUN,
    inRaft('replication', ' || progress.hasLargeProbe', ''),
  ),
  slow(
    'silence-repeats-chunks',
    'snapshot sender: chunks are repeated before a marker has come back',
    IN_SLOW_RUN,
    inReplica(SENDER, ' && oldest.nextProbeId <= returnedMarker', ''),
  ),
  slow(
    'lost-chunks-stay-lost',
    'snapshot sender: no chunk is ever repeated',
    IN_TRANSFER,
    inReplica(SENDER, 'oldest.nextProbeId <= returnedMarker', 'false'),
  ),
  slow(
    'slow-transfer-given-up',
    'snapshot sender: a transfer times out although its follower responds to heartbeats',
    IN_TRANSFER,
    inReplica(SENDER, ' && !this.#options.isActive(to)', ''),
  ),
  slow(
    'marker-overtakes-write',
    'snapshot receiver: a marker comes back before earlier chunks are acknowledged',
    IN_TRANSFER,
    inReplica(RECEIVER, '!isWriting && ', ''),
  ),
  slow(
    'rejected-while-installing',
    'snapshot receiver: a complete transfer is rejected while its installation is synced',
    IN_TRANSFER,
    inReplica(RECEIVER, 'transferId, whole.status, 0', "transferId, this.#finishing ? 'receiving' : 'rejected', 0"),
  ),
  slow(
    'backlog-follows-gap',
    'link: queued entries are still sent after their connection was lost',
    transportTest('tcp/network.slow'),
    inTransport('tcp/link', "this.#options.channel !== 'control'", 'false'),
  ),
];
