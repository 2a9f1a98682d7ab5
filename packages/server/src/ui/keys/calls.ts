/** The API calls of the pages Keys and History. */
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import type { PageCallTable } from '../common/call.js';
import { HISTORY } from './history.js';
import { READS } from './reads.js';
import { RESTORES } from './restore.js';
import { WRITES } from './writes.js';

export const KEYS_CALLS: PageCallTable<KeysCalls> = { ...READS, ...WRITES, ...HISTORY, ...RESTORES };
