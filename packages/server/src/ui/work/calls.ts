/** The calls of the area "work". */
import type { WorkCalls } from '@quorate/ui/protocol/work';
import type { Table } from '../common/call.js';

export const WORK_CALLS: Table<WorkCalls> = {};
