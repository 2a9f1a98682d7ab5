/** Runs the contract against embedded members and shared directories. */
import { testContract } from './contract.js';
import { STORES } from './stores.js';

for (const kind of STORES) if (!kind.hasServer && !kind.isVirtual) testContract(kind);
