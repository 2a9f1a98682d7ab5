/** Runs the contract against the clients of Quorate and etcd. */
import { testContract } from './contract.js';
import { STORES } from './stores.js';

for (const kind of STORES) if (kind.hasServer) testContract(kind);
