/** Says beforehand whether the user may make a change. The server decides in any case. */
import { session } from './session.js';
import { rawOf, type TextOrBytes, visibleText } from './text.js';

/** A change writes these keys, all keys below a prefix, or some keys below it. */
export type Written =
  | { readonly keys: readonly TextOrBytes[] }
  | { readonly all: TextOrBytes }
  | { readonly some: TextOrBytes };

/** Sorts after every byte. */
const AFTER_ALL = '\u0100';

/** Returns the reason for which a change would be refused. With `true`, its keys are unknown. */
export function refusalOf(written: Written | true): string | undefined {
  const { isReadOnly, readOnlyReason, writable } = session.value ?? {};
  if (isReadOnly) return readOnlyReason ?? 'This page is read-only.';
  if (writable === undefined || written === true) return undefined;

  if ('keys' in written) {
    const denied = written.keys.find(
      (key) => !writable.some(({ from, end }) => from <= rawOf(key) && rawOf(key) < end),
    );
    return denied === undefined ? undefined : `You have no permission to write ${visibleText(denied)}.`;
  }

  const prefix = 'all' in written ? written.all : written.some;
  const [first, last] = [rawOf(prefix), rawOf(prefix) + AFTER_ALL];
  const isAllowed = writable.some(({ from, end }) =>
    'all' in written ? from <= first && last <= end : from < last && first < end,
  );
  const place = first === '' ? '' : ` below ${visibleText(prefix)}`;
  return isAllowed ? undefined : `You have no permission to write ${'all' in written ? 'all ' : ''}keys${place}.`;
}
