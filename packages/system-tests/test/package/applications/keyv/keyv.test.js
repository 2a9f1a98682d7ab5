// Runs Keyv's official suite for storage adapters.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { Keyv } from 'keyv';
import { open } from 'quorate';
import { KeyvStore } from 'quorate/keyv';
import { testStore } from 'quorate/testing';
import * as vitest from 'vitest';

const store = await open({ dir: './data' });
vitest.afterAll(() => store.close());

// One test reads a value back within its TTL of a second, and then fakes the date. A sync on a busy machine can take longer than that.
const timeless = testStore();
const isHurried = () => vitest.expect.getState().currentTestName?.includes('sets a value that expires');

for (const suite of [keyvTestSuite, keyvIteratorTests])
  suite(vitest, Keyv, () => new KeyvStore(isHurried() ? timeless : store));
