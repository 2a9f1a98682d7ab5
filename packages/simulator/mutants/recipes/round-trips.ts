/** Mutants of the reads without a quorum, and of the route to the leader. */
import { inStore, type Mutant } from '../mutant.js';

const IN_ROUTES = {
  test: 'packages/simulator/dist/test/routes.slow.test.js',
  outOfReach: 'these runs have no routes; the runs with routes are in that test',
} as const;

export const roundTrips: readonly Mutant[] = [
  {
    bug: 'own',
    name: 'first-read-without-quorum',
    planted: 'transact(): a deposed or cut-off member serves the first read from its own state',
    kind: 'safety',
    edits: [
      inStore(
        'kv/revision-reads',
        'send(this.revision, this.#isSerializable)',
        'send(this.revision, this.revision === 0)',
      ),
    ],
    recipe: 'transact',
  },
  {
    bug: 'own',
    name: 'later-read-at-own-revision',
    planted: 'transact(): a later read takes the newest revision of its member',
    kind: 'safety',
    edits: [inStore('kv/revision-reads', 'send(this.revision, true)', 'send(0, true)')],
    recipe: 'transact',
  },
  {
    bug: 'own',
    name: 'later-read-fails-behind',
    planted: 'transact(): a later read fails at a member that lags',
    kind: 'liveness',
    edits: [inStore('kv/revision-reads', '.catch(ignoreLagError)', '')],
    recipe: 'transact',
  },
  {
    bug: 'own',
    name: 'route-overtakes',
    planted: 'client: a write takes another link while earlier writes are in flight',
    kind: 'safety',
    edits: [inStore('retries/leader-route', 'this.#inFlight > 0 && link !== this.#activeLink', 'false')],
    ...IN_ROUTES,
  },
  {
    bug: 'own',
    name: 'route-passes-watch',
    planted: 'client: a write that the client watches goes past its lagging home',
    kind: 'safety',
    edits: [
      inStore(
        'retries/leader-route',
        'const link = this.#linkFor(needsPreferred);',
        'const link = this.#linkFor(false);',
      ),
    ],
    ...IN_ROUTES,
  },
  {
    bug: 'own',
    name: 'route-keeps-deposed',
    planted: 'client: writes stay with a deposed leader',
    kind: 'liveness',
    edits: [
      inStore(
        'retries/leader-route',
        'if (term <= this.#term)',
        'if (term <= this.#term || this.#leader !== undefined)',
      ),
    ],
    ...IN_ROUTES,
  },
  {
    bug: 'own',
    name: 'route-waits-at-cut-off',
    planted: 'client: writes wait at a leader that is cut off from its peers',
    kind: 'liveness',
    edits: [inStore('retries/leader-route', 'deps.abandon(link);', '')],
    ...IN_ROUTES,
  },
];
