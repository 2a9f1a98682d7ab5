/** Tells the budget whose share a request spends. */
import type { BudgetOptions } from '../budget/budget.js';
import type { Callers } from './callers.js';

export function provenUsers(callers: Callers): BudgetOptions['userOf'] {
  return ({ authorization, certificateName }) => {
    if (!callers.isNeeded) return undefined;
    const caller = callers.identify({ authorization, certificateName });
    if (typeof caller === 'object') return caller.user;
    // The web page ignores a password, which may be meant for a proxy, and goes by the certificate.
    const certified = callers.identify({ authorization: undefined, certificateName });
    return typeof certified === 'object' ? certified.user : null;
  };
}
