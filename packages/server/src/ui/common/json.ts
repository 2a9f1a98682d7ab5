import { outlineOf } from '@quorate/api/common';
import { invalid } from './errors.js';

/** Counts the parts before it parses, because each `{}` of two bytes takes 60 bytes of the heap. */
export function parsedJson(what: string, text: string, partsMax: number, advice = ''): unknown {
  if (text.length > partsMax && outlineOf(text, '').parts > partsMax)
    throw invalid(`${what} has too many parts; allowed: ${partsMax} arrays, objects and commas`);
  try {
    return JSON.parse(text) as unknown;
  } catch {
    throw invalid(`${what} is not JSON${advice}`);
  }
}
