/** Key selections from @quorate/api, wrapped to throw ClientErrors. */
import * as checks from '@quorate/api/arguments/index';
import { asClient } from './kinds.js';

export type { KeySelection, Selecting, SelectingKeys, SelectionOptions } from '@quorate/api/arguments/index';

export const rangeOfKeys: typeof checks.rangeOfKeys = asClient(checks.rangeOfKeys);
