/** Runs the contract against the store for tests. */
import { testContract } from './contract.js';
import { localStoresIn } from './local-stores.js';

testContract(localStoresIn('plain').forTests);
