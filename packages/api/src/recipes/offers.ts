/** An *offer* is a value that differs slightly from a field's. A schema returns it only in place of a default. */
import { type AddedField, holderOf, isContainer, nameOf } from './added-fields.js';
import { valueAt } from './double-transform.js';

/** Each offer has its own step, or a field that is computed from an id would seem to return its offer. */
export function offerFor({ path, value }: AddedField, at: number): AddedField {
  return { path, value: similarTo(value, 9 - (at % 9)) };
}

/** A change of the last digit keeps most ids and dates valid. */
function similarTo(value: unknown, step: number): unknown {
  if (typeof value === 'number') return value + step;
  if (isContainer(value) && Object.keys(value).length > 0) {
    const [[name, field]] = Object.entries(value) as [[string, unknown]];
    return Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [name]: similarTo(field, step) });
  }
  if (typeof value !== 'string') return !value;

  for (let at = value.length - 1; at >= 0; at--) {
    const digit = value.charCodeAt(at) - 48;
    if (digit >= 0 && digit <= 9) return value.slice(0, at) + String((digit + step) % 10) + value.slice(at + 1);
  }
  return value + String(step);
}

/** The offers are not enumerable, so that a loose schema does not pass them on. */
export function withOffers(input: unknown, offers: readonly AddedField[]): unknown {
  for (const offer of offers) {
    Object.defineProperty(holderOf(input, offer), nameOf(offer), { value: offer.value, writable: true });
  }
  return input;
}

export function isReturned({ path, value }: AddedField, first: unknown, output: unknown): boolean {
  const returned = valueAt(output, path);
  if (!(valueAt(first, path) instanceof Date)) return returned === value;
  return returned instanceof Date && returned.getTime() === Date.parse(value as string);
}
