/** Remembers the values that are proven to be defaults, so that a later write needs no proof for them. */
import { type AddedField, isContainer, leavesOf } from './added-fields.js';
import { hasSpan, spanOf } from './time-defaults.js';

const VALUES_MAX = 4096;

export class KnownDefaults {
  /** A name alone proves nothing, because a transform may overwrite a default with a secret. */
  readonly #values = new Map<string, Set<unknown>>();
  /** A time is known by its distance from the present. */
  readonly #spans = new Map<string, number>();
  #count = 0;

  has(field: AddedField): boolean {
    if (isContainer(field.value)) return leavesOf(field).every((leaf) => this.#hasLeaf(leaf));
    return this.#hasLeaf(field);
  }

  add(field: AddedField): void {
    if (this.#count >= VALUES_MAX) {
      this.#values.clear();
      this.#spans.clear();
      this.#count = 0;
    }
    for (const leaf of leavesOf(field)) {
      const [name, span] = [leafNameOf(leaf), spanOf(leaf.value)];
      const values = this.#values.get(name) ?? new Set();
      if (!values.has(identityOf(leaf))) this.#count += 1;
      this.#values.set(name, values.add(identityOf(leaf)));
      if (span !== undefined) this.#spans.set(name, span);
    }
  }

  #hasLeaf(leaf: AddedField): boolean {
    const name = leafNameOf(leaf);
    if (this.#values.get(name)?.has(identityOf(leaf))) return true;
    const span = this.#spans.get(name);
    return span !== undefined && hasSpan(leaf.value, span);
  }
}

/** The items of an array have the name of their array. */
export function leafNameOf({ path }: AddedField): string {
  return path.findLast((name) => Number.isNaN(Number(name))) ?? '';
}

function identityOf({ value }: AddedField): unknown {
  return isContainer(value) ? JSON.stringify(value) : value;
}
