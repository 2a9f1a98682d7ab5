import { outlineOf } from '@quorate/store/common';
import { invalid } from './errors.js';

/**
 * Parses JSON with at most `partsMax` arrays, objects and commas. Counts first, because each two-byte `{}` takes 60
 * bytes of heap.
 */
export function parsedJson(what: string, text: string, partsMax: number, advice = ''): unknown {
  if (text.length > partsMax && outlineOf(text, '').parts > partsMax) {
    throw invalid(
      `${what} is too complex: the limit is ${partsMax} JSON elements (counting arrays, objects and commas)`,
    );
  }
  try {
    return JSON.parse(text) as unknown;
  } catch {
    throw invalid(`${what} is not valid JSON${advice}`);
  }
}
