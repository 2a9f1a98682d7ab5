/** Runs the contract against the stores that need no server. */
import { testContract } from './contract.js';
import { STORES } from './stores.js';

for (const kind of STORES) if (!kind.hasServer) testContract(kind);
