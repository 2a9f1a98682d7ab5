/** Returns the function by which the memory budget finds the authenticated user to charge for a request. */
import type { BudgetOptions } from '../budget/budget.js';
import { type Callers, toStoredName } from './callers.js';

export function budgetUserLookup(callers: Callers): BudgetOptions['userOf'] {
  return ({ authorization = '', certificateName, host }) => {
    if (!callers.isAuthEnabled) return undefined;
    // The web page ignores a password, which may be meant for a proxy, and goes by the certificate.
    return callers.peek(authorization, host) ?? (certificateName ? toStoredName(certificateName) : null);
  };
}
