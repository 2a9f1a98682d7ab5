/** Mutants that are exposed only when an operator starts, moves, wipes or copies members in unexpected ways. */
import { cliTest, inIo, inMember, inReplica, inTransport, ioTest, type Mutant, replicaTest } from './mutant.js';

const foundInDeployments = {
  bug: 'own',
  kind: 'safety',
  test: 'packages/simulator/dist/test/identity-run.slow.test.js',
  outOfReach: 'these runs have one cluster; runs in which several can arise are in that test',
} as const;

export const operators: readonly Mutant[] = [
  {
    bug: 'own',
    name: 'one-word-stops-a-member',
    planted: 'stop conditions: a member stops as soon as one other calls it removed, though it has a quorum',
    kind: 'liveness',
    edits: [
      inReplica(
        'stop-conditions',
        "return voteResult(config, (id) => !reporters.has(id)) === 'lost';",
        'return reporters.size > 0;',
      ),
    ],
    test: replicaTest('stop-conditions'),
  },
  {
    bug: 'own',
    name: 'founds-while-alone',
    planted:
      'bootstrap: a member with an empty directory bootstraps the cluster on its list once nobody else has answered for a while',
    kind: 'safety',
    edits: [inReplica('boot/static-bootstrap', 'isLastCall && responded >= quorum', 'isLastCall')],
    test: replicaTest('boot/static-bootstrap'),
  },
  {
    bug: 'own',
    name: 'moved-members-not-found',
    planted: 'peers: what others say of the places of members counts for nothing',
    kind: 'liveness',
    edits: [
      inReplica(
        'members/peers',
        'learnAddress({ id, address }) {',
        'learnAddress({ id, address }) {\n        return false;',
      ),
    ],
    test: replicaTest('members/peers'),
  },
  {
    bug: 'own',
    name: 'earlier-move-believed',
    planted: 'peers: an address in the log replaces a later one, under which the member has introduced itself',
    kind: 'liveness',
    edits: [inReplica('members/peers', 'if (state.reportedAddress === from)', 'if (from !== to)')],
    test: replicaTest('members/peers'),
  },
  {
    bug: 'own',
    name: 'lost-answer-founds',
    planted: 'boot: a member that was told nothing bootstraps a cluster, though one has just added it',
    kind: 'safety',
    edits: [inReplica('boot/boot', "if (response.kind === 'nothing' && peerAddress !== '')", 'if (false)')],
  },
  {
    bug: 'own',
    name: 'join-decided-too-early',
    planted: 'leader: a join that waits for another change is carried out as it was planned before that change',
    kind: 'safety',
    edits: [
      inReplica(
        'requests/admin-handler',
        'this.#add(request, planAdd(this.#view(request), operation.request, this.#newMemberId()));',
        'this.#add(request, (request.plan ??= planAdd(this.#view(request), operation.request, this.#newMemberId())));',
      ),
    ],
  },
  {
    bug: 'own',
    name: 'restored-apart-under-one-id',
    planted: 'restore: members whose revisions were raised differently get the ids of one cluster',
    kind: 'safety',
    edits: [inMember('member/arguments/member-ids', '`, revisions raised by ${bumpRevision}`', "''")],
    test: cliTest('backup/restore-plan'),
  },
  {
    bug: 'own',
    name: 'goes-on-without-its-folder',
    planted: 'driver: a process that stood still goes on at once, though another one may have taken its data directory',
    kind: 'safety',
    edits: [
      inReplica('driver', 'if (this.#ownership?.mayBeLost === true)', 'if (false)'),
      inReplica('driver', 'if (!ownership.mayBeLost)', 'if (true)'),
    ],
  },
  {
    bug: 'own',
    name: 'folder-taken-from-the-living',
    planted: 'takeover: another machine takes a data directory at once, whether its holder shows signs of life or not',
    kind: 'safety',
    edits: [
      inIo('ownership/takeover', 'nowMs + takeoverTimeoutMs', 'nowMs'),
      inIo('ownership/takeover', 'if (last === fingerprint)', 'if (true)'),
    ],
    test: ioTest('ownership/ownership'),
  },
  {
    ...foundInDeployments,
    name: 'former-member-bootstraps',
    planted: 'boot: a removed member that has set its data aside counts as new',
    edits: [inReplica('boot/boot', 'readIdentity(io.disk, io.platform, FORMER_IDENTITY_FILE)', 'undefined')],
    test: 'packages/server/dist/test/startup/data-directory.slow.test.js',
    outOfReach: 'in these runs, the responses of the other members keep it from bootstrapping too',
  },
  {
    ...foundInDeployments,
    name: 'second-cluster-ignored',
    planted: 'second cluster: a member stays ready beside a working cluster of its size',
    edits: [inReplica('members/second-cluster', 'mustYield: isOutnumbered ||', 'mustYield:')],
  },
  {
    ...foundInDeployments,
    name: 'two-restores-mix',
    planted: 'restores: members from two restores of one backup accept each other',
    edits: [inTransport('wire/directory-ids', 'other.mark !== mark', 'false')],
  },
];
