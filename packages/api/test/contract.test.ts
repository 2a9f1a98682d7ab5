/** Runs the contract against the store for tests. */
import { testContract } from './contract.js';
import { STORES } from './stores.js';

for (const kind of STORES) if (kind.isVirtual) testContract(kind);
