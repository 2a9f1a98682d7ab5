/**
 * Traces each part of a schema's output back to the stored part that it comes from.
 *
 * An array's item has no lasting path, and nothing but a symbol survives a spread. So an item carries one if it differs
 * from its stored form. No other object does, because a symbol upsets code such as `new Headers(object)`.
 */
import { sourcesOf } from './pairing.js';
import { areAlike, type Container, fieldOf, isContainer, isSame, snapshotOf } from './snapshots.js';

/** A part as it was read, and as it is stored. A computed part is not stored, and a hidden one is not read. */
export interface PartOrigin {
  readonly read: unknown;
  readonly stored: unknown;
  /** The origins of the fields or items. Missing if the part is stored as another type than it is read. */
  inner?: Map<string, PartOrigin>;
  isDoubtful?: boolean | undefined;
}

const ITEM = Symbol('stored item');

export class Origins {
  readonly root: PartOrigin;
  /** The names of the stored fields that the output hides or converts. */
  readonly names: Set<string> = new Set();
  /** The names of the fields that are hidden, or are stored as a string, which could be a ciphertext. */
  readonly precious: Set<string> = new Set();
  readonly #objectOf = new Map<unknown, object>();
  /** The origin of each object of the output, and of each item's mark. */
  readonly #ofObject = new Map<unknown, PartOrigin>();
  /** The origin of each converted string, by the string as it was read, and then by its field's name. */
  readonly #ofString = new Map<unknown, Map<string, PartOrigin>>();

  /** Call this before the program gets `output`. */
  constructor(stored: unknown, output: unknown) {
    this.root = this.#trace(this.snapshotOf(output), stored, '');
  }

  /** Returns a snapshot for whose parts of() works. */
  snapshotOf(value: unknown): unknown {
    return snapshotOf(value, this.#objectOf);
  }

  /** Returns the origin of an object that the program has kept, or of an item that it has spread. */
  of(part: unknown): PartOrigin | undefined {
    const object = isContainer(part) ? this.#objectOf.get(part) : undefined;
    return object && (this.#ofObject.get(Reflect.get(object, ITEM)) ?? this.#ofObject.get(object));
  }

  /** The program may have copied a decrypted string into a new item, or to another name. */
  ofString(part: unknown, name: string, mayBeRenamed: boolean): PartOrigin | undefined {
    const byName = this.#ofString.get(part);
    return byName?.get(name) ?? (mayBeRenamed ? byName?.values().next().value : undefined);
  }

  /** An item has the name of its list. */
  #trace(read: unknown, stored: unknown, name: string): PartOrigin {
    const origin: PartOrigin = { read, stored };
    if (!areAlike(read, stored)) {
      if (stored === undefined || read === stored) return origin;
      this.names.add(name);
      if (read === undefined || typeof stored === 'string') this.precious.add(name);
      if (typeof read === 'string') this.#ofString.set(read, (this.#ofString.get(read) ?? new Map()).set(name, origin));
      return origin;
    }

    this.#ofObject.set(this.#objectOf.get(read), origin);
    origin.inner = new Map();
    if (!Array.isArray(read)) {
      for (const field of Object.keys({ ...(stored as Container), ...read })) {
        origin.inner.set(field, this.#trace(fieldOf(read, field), fieldOf(stored, field), field));
      }
      return origin;
    }

    const { indexes, isDoubtful } = sourcesOf(read, stored as unknown[]);
    origin.isDoubtful = isDoubtful;
    for (const [at, item] of read.entries()) {
      const traced = this.#trace(item, fieldOf(stored, String(indexes[at])), name);
      origin.inner.set(String(at), traced);
      const object = this.#objectOf.get(item);
      if (object === undefined || !Object.isExtensible(object) || !traced.inner || isSame(item, traced.stored)) {
        continue;
      }
      // The mark is an empty object, so that a log of the item does not show its stored form.
      this.#ofObject.set(Object.assign(object, { [ITEM]: {} })[ITEM], traced);
    }
    return origin;
  }
}
