/** Key selections from @quorate/api, wrapped to throw ClientErrors. */
import * as checks from '@quorate/api/arguments/index';
import { asClient } from './kinds.js';

export {
  type KeyRange as WireRange,
  type KeySelection,
  SELECTION,
  type Selecting,
  type SelectingKeys,
  type SelectionOptions,
} from '@quorate/api/arguments/index';

export const rangeOf: typeof checks.rangeOf = asClient(checks.rangeOf);
export const rangeOfKeys: typeof checks.rangeOfKeys = asClient(checks.rangeOfKeys);
