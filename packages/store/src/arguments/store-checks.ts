/** The argument checks of stores, members and clients, which throw a StoreError of kind `invalid`. */
import { invalid } from '../common/errors.js';
import { Checks } from './checks.js';

export const checks: Checks = new Checks(invalid);
