/** Key selections from @quorate/api, wrapped to throw ClientErrors. */
import * as checks from '@quorate/api/arguments';
import { withClientErrors } from './checks.js';

export type { KeySelection, Selecting, SelectingKeys, SelectionOptions } from '@quorate/api/arguments';

export const rangeOfKeys: typeof checks.rangeOfKeys = withClientErrors(checks.rangeOfKeys);
