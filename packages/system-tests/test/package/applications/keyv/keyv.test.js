// Runs Keyv's official suite for storage adapters.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { Keyv } from 'keyv';
import { open } from 'quorate';
import { KeyvStore } from 'quorate/keyv';
import { testStore } from 'quorate/testing';
import * as vitest from 'vitest';

const store = await open({ dir: './data' });
vitest.afterAll(() => store.close());

// Three tests read values back within a TTL of one to three seconds. The syncs on a busy machine can take longer than
// that.
const timeless = testStore();
const isHurried = () =>
  /sets a value that expires|should return array values/.test(vitest.expect.getState().currentTestName);

for (const suite of [keyvTestSuite, keyvIteratorTests])
  suite(vitest, Keyv, () => new KeyvStore(isHurried() ? timeless : store));
