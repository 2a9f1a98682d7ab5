// Runs Keyv's official suite for storage adapters.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { Keyv } from 'keyv';
import { open } from 'quorate';
import { KeyvStore } from 'quorate/keyv';
import * as vitest from 'vitest';

const store = await open({ dir: './data' });
vitest.afterAll(() => store.close());

for (const suite of [keyvTestSuite, keyvIteratorTests]) suite(vitest, Keyv, () => new KeyvStore(store));
