/** Writes the table of error codes by kind. */
import { type ErrorCode, StoreError } from '@quorate/api';
import { code, table } from '../markdown.js';
import type { EntryPoint } from './model.js';

export function errorCodesBlock(entries: readonly EntryPoint[]): string {
  const exports = entries.flatMap((entry) => entry.exports);
  const valuesOf = (field: string): readonly string[] => {
    const member = exports
      .find(({ name }) => name === 'StoreError')
      ?.declaration.members.find(({ name }) => name === field);
    const [type] = member?.signatures[0]?.references.values() ?? [];
    if (type === undefined || type.values.length === 0) {
      throw new Error(`StoreError.${field} is not a union of strings`);
    }
    return type.values;
  };

  const errors = valuesOf('code').map((one) => new StoreError(one as ErrorCode, 'rejected', ''));
  const rows = valuesOf('kind').map((kind) => {
    const codes = errors.filter((error) => error.kind === kind).map((error) => code(error.code));
    return [code(kind), codes.join(', ')];
  });
  return table(['kind', 'codes'], rows);
}
