/** Lists all mutants, and the known bugs that have no mutant. */
import { rights } from './auth.js';
import { elections } from './elections.js';
import { inexpressible } from './inexpressible.js';
import { membership } from './membership.js';
import { memory } from './memory.js';
import type { Inexpressible, Mutant } from './mutant.js';
import { operators } from './operators.js';
import { reads } from './reads.js';
import { queues } from './recipes/queues.js';
import { roundTrips } from './recipes/round-trips.js';
import { backups } from './recovery/backups.js';
import { checks } from './recovery/checks.js';
import { sessions } from './recovery/sessions.js';
import { slowness } from './recovery/slowness.js';
import { suspicion } from './recovery/suspicion.js';
import { replication } from './replication.js';
import { requests } from './requests.js';
import { snapshots } from './snapshots.js';
import { stateMachine } from './state-machine.js';
import { storage } from './storage.js';

/** All mutants, sorted by known-bug id. Mutants for Quorate's own bugs come last. */
export const mutants: readonly Mutant[] = [
  ...elections,
  ...replication,
  ...snapshots,
  ...storage,
  ...membership,
  ...operators,
  ...reads,
  ...requests,
  ...stateMachine,
  ...memory,
  ...rights,
  ...backups,
  ...checks,
  ...suspicion,
  ...sessions,
  ...queues,
  ...roundTrips,
  ...slowness,
].toSorted((a, b) => rank(a) - rank(b));

export const withoutMutant: readonly Inexpressible[] = inexpressible;

function rank({ bug }: Mutant): number {
  return bug === 'own' ? Number.MAX_SAFE_INTEGER : Number(bug.slice(1));
}
