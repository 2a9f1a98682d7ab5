/** Maps etcd's enum values to the names that the store uses. */
import type { CompareResult, SortOrder, SortTarget } from '@quorate/store';

export const SORT_ORDERS: Readonly<Record<string, SortOrder>> = {
  NONE: 'none',
  ASCEND: 'ascending',
  DESCEND: 'descending',
};
export const SORT_TARGETS: Readonly<Record<string, SortTarget>> = {
  KEY: 'key',
  VERSION: 'version',
  CREATE: 'create',
  MOD: 'mod',
  VALUE: 'value',
};
export const COMPARE_RESULTS: Readonly<Record<string, CompareResult>> = {
  EQUAL: 'equal',
  GREATER: 'greater',
  LESS: 'less',
  NOT_EQUAL: 'not-equal',
};
