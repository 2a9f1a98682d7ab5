/** This package's argument checks, which throw a StoreError of kind `invalid`. */
import { invalid, StoreError } from '../common/errors.js';
import { Checks } from './checks.js';

export const checks: Checks = new Checks(invalid, (message) => new StoreError('key-empty', 'invalid', message));
