/** Mutants that break authentication and permission checks. */
import { inReplica, inStateMachine, type Mutant } from './mutant.js';

const found = {
  kind: 'safety',
  test: 'packages/simulator/dist/test/auth-run.slow.test.js',
  outOfReach: 'the clients of these runs are no users; runs with users are in that test',
} as const;

const foundInStore = {
  kind: 'safety',
  test: 'packages/state-machine/dist/test/auth/auth.property.slow.test.js',
  outOfReach: 'the clients of these runs are no users',
} as const;

export const rights: readonly Mutant[] = [
  {
    ...foundInStore,
    bug: 'B78',
    name: 'users-sleep-after-a-snapshot',
    planted: 'store: after a restart or a snapshot, permissions count only from the next change of users or roles on',
    edits: [inStateMachine('auth/permissions', 'new Authorizer(this.#state,', 'new Authorizer({ ...NO_AUTH },')],
  },
  {
    ...found,
    bug: 'own',
    name: 'judged-only-at-the-door',
    planted: 'store: a command that the asked member has let pass is not judged again when it is applied',
    edits: [
      inStateMachine(
        'state-machine',
        'const denied = authStore.refusalOf(author, operation);',
        'const denied = undefined;',
      ),
    ],
  },
  {
    ...found,
    bug: 'own',
    name: 'outdated-user-still-counts',
    planted: 'store: users and roles may have changed since the author of a command was established',
    edits: [inStateMachine('auth/authorizer', 'if (author.revision < state.revision)', 'if (false)')],
  },
  {
    ...found,
    bug: 'own',
    name: 'serves-before-catching-up',
    planted: 'gate: a member that joins or restarts serves clients on the permissions that it has so far',
    edits: [inReplica('requests/client-gate', 'this.#executor.behind === undefined && ', '')],
  },
];
