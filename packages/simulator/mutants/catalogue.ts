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

/** The mutants of each source file. The table of results links to these files. */
const BY_FILE: Readonly<Record<string, readonly Mutant[]>> = {
  'elections.ts': elections,
  'replication.ts': replication,
  'snapshots.ts': snapshots,
  'storage.ts': storage,
  'membership.ts': membership,
  'operators.ts': operators,
  'reads.ts': reads,
  'requests.ts': requests,
  'state-machine.ts': stateMachine,
  'memory.ts': memory,
  'auth.ts': rights,
  'recovery/backups.ts': backups,
  'recovery/checks.ts': checks,
  'recovery/suspicion.ts': suspicion,
  'recovery/sessions.ts': sessions,
  'recipes/queues.ts': queues,
  'recipes/round-trips.ts': roundTrips,
  'recovery/slowness.ts': slowness,
};

/** All mutants, sorted by known-bug id. Mutants for Quorate's own bugs come last. */
export const mutants: readonly Mutant[] = Object.values(BY_FILE)
  .flat()
  .toSorted((a, b) => rank(a) - rank(b));

export const withoutMutant: readonly Inexpressible[] = inexpressible;

/** Returns the source file that defines the mutant, relative to this folder. */
export function sourceOf(mutant: Mutant): string {
  return Object.keys(BY_FILE).find((file) => BY_FILE[file]?.includes(mutant)) ?? 'catalogue.ts';
}

function rank({ bug }: Mutant): number {
  return bug === 'own' ? Number.MAX_SAFE_INTEGER : Number(bug.slice(1));
}
