/** Checks a store that a program gives to keepStore() or to an adapter. */
import type { Check } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { Store } from './store.js';

export const checkStore: Check<Store> = checks.kind<Store>(
  'a store returned by open() or connect()',
  (value) => typeof (value as Partial<Store> | undefined)?.txn === 'function',
);
