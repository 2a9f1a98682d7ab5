/** The calls of the area "users". */
import type { UsersCalls } from '@quorate/ui/protocol/users';
import type { Table } from '../common/call.js';

export const USERS_CALLS: Table<UsersCalls> = {};
