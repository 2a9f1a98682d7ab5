/** The API calls of the pages Keys and History. */
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import type { PageCallTable } from '../common/call.js';
import { DELETION_CALLS } from './deletions.js';
import { HISTORY_CALLS } from './history.js';
import { RESTORE_CALLS } from './put-back.js';
import { READ_CALLS } from './reads.js';
import { WRITE_CALLS } from './writes.js';

export const KEYS_CALLS: PageCallTable<KeysCalls> = {
  ...READ_CALLS,
  ...WRITE_CALLS,
  ...DELETION_CALLS,
  ...HISTORY_CALLS,
  ...RESTORE_CALLS,
};
