/** Chooses the kinds of store for a test that is too costly to run at all of them each time. */
import { shareOf } from '@quorate/testkit';
import type { StoreKind } from './local-stores.js';
import { STORES } from './stores.js';

function familyOf({ hasServer, isVirtual, name }: StoreKind): string {
  if (!hasServer) return isVirtual ? 'for tests' : 'in this process';
  return name.includes('etcd') ? 'etcd' : 'Quorate';
}

/**
 * Returns a share of each family: the members in this process, the stores for tests, the clients of Quorate and those
 * of etcd. The recipes take a different path at each. Files pass different turns, so that one run meets every kind.
 */
export function shareOfStores(turn: number, kinds: readonly StoreKind[] = STORES): readonly StoreKind[] {
  const families = [...new Set(kinds.map(familyOf))].map((one) => kinds.filter((kind) => familyOf(kind) === one));
  return families.flatMap((family) => shareOf(family, turn));
}
