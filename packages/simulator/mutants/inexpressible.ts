/** Known bugs that Quorate's design makes impossible, each with the reason. */
import type { Inexpressible } from './mutant.js';

export const inexpressible: readonly Inexpressible[] = [
  { bug: 'B61', reason: 'configurations have no identifiers of their own, and no snapshot is imported from outside' },
  {
    bug: 'B62',
    reason: 'a configuration counts from when it is applied, so one that is not committed is never in force',
  },
  { bug: 'B70', reason: 'there is no mode in which every member must have an entry' },
];
