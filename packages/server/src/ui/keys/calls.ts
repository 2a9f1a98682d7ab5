/** The calls of the area "keys". */
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import type { Table } from '../common/call.js';

export const KEYS_CALLS: Table<KeysCalls> = {};
