/** Runs the contract against the store for tests, as a user with permissions. */
import { testContract } from './contract.js';
import { localStoresIn } from './local-stores.js';

testContract(localStoresIn('with users').forTests);
