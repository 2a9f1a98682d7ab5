/** Mutants that break the election after a sign that the leader's process is gone. */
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

const IN_CORE = raftTest('suspicion');
const IN_MEMBER = replicaTest('timing/leader-gone.slow');
const IN_NETWORK = transportTest('tcp/gone.slow');

/** A mutant whose only harm is an election that comes later, needlessly or to another member. */
function untimely(name: string, planted: string, test: string, edit: Edit): Mutant {
  const outOfReach =
    test === IN_NETWORK ? 'it has no sockets' : 'a leader is still elected in the time that the calm allows';
  return { bug: 'own', name, planted, kind: 'liveness', edits: [edit], test, outOfReach };
}

export const suspicion: readonly Mutant[] = [
  {
    bug: 'own',
    name: 'suspects-leader-with-lease',
    planted: 'suspicion: only the follower’s own setting of lease reads keeps the timeout',
    kind: 'safety',
    edits: [inRaft('suspicion', ' || core.termWithoutLease !== core.term', '')],
    test: IN_MEMBER,
  },
  {
    bug: 'own',
    name: 'sign-skips-pre-vote',
    planted: 'suspicion: a follower with a sign raises its term without asking',
    kind: 'liveness',
    edits: [inRaft('suspicion', "requestVotes(core, 'pre-vote');", "campaign(core, 'election');")],
    test: IN_CORE,
  },
  {
    bug: 'own',
    name: 'suspicion-outlives-heartbeat',
    planted: 'suspicion: a message from the leader does not end it',
    kind: 'liveness',
    edits: [inRaft('follower', 'core.suspicion = undefined;', '')],
    test: IN_CORE,
  },
  untimely(
    'suspicion-outlives-timeout',
    'suspicion: the election timeout does not end it',
    IN_CORE,
    inRaft('suspicion', 'core.suspicion = undefined;', ''),
  ),
  untimely(
    'suspects-despite-own-lease',
    'suspicion: a follower with lease reads does not keep the timeout',
    IN_MEMBER,
    inRaft('suspicion', "core.options.reads === 'lease' || ", ''),
  ),
  untimely(
    'backs-every-rival',
    'suspicion: a member gives way to a worse one',
    IN_CORE,
    inRaft('suspicion', 'best !== undefined && outranks(best, candidate)', 'false'),
  ),
  untimely(
    'id-before-log',
    'suspicion: the lower id goes before the longer log',
    IN_CORE,
    inRaft('suspicion', 'one.lastIndex === other.lastIndex ?', 'true ?'),
  ),
  untimely(
    'backs-rival-for-ever',
    'suspicion: a member goes on backing a rival that has fallen silent',
    IN_CORE,
    inRaft('suspicion', 'suspicion.rival = undefined;', ';'),
  ),
  untimely(
    'asks-only-once',
    'suspicion: a lost request is not repeated at the next tick',
    IN_CORE,
    inRaft(
      'suspicion',
      'suspicion.rival = undefined;\n    maybeRequestPreVotes(core, suspicion);',
      'suspicion.rival = undefined;',
    ),
  ),
  untimely(
    'reads-hide-lack-of-lease',
    'heartbeat: a leader with pending reads sends no heartbeat without a round',
    IN_CORE,
    inRaft('read-index', 'if (!needsNewRound)', 'if (!needsNewRound && reads.confirmedRound >= round)'),
  ),
  untimely(
    'low-priority-asks-first',
    'suspicion: a member with a low priority asks at once',
    IN_MEMBER,
    inReplica('timing/leader-gone', '? heartbeatTicks + 1 : 0', '? 0 : 0'),
  ),
  untimely(
    'suspects-while-idle',
    'suspicion: an idle member goes on postponing its ticks',
    IN_MEMBER,
    inRaft('raft', ' || core.suspicion !== undefined)', ')'),
  ),
  untimely(
    'parked-writes-fail-early',
    'replica: the wait of requests for a leader begins with the early election',
    IN_MEMBER,
    inReplica('timing/leaderless', 'this.#postponedTicks = ticks;', ''),
  ),
  untimely(
    'timeout-is-a-sign',
    'link: a redial that times out counts as refused',
    IN_NETWORK,
    inTransport('tcp/link', "time';\n            hasNoListener = false;", "time';"),
  ),
  untimely(
    'gone-while-connected',
    'network: a peer counts as gone while its own connections are open',
    IN_NETWORK,
    inTransport('tcp/network', "channel === 'control' && !this.#hasInboundFrom(id)", "channel === 'control'"),
  ),
];
