/**
 * A bounded cache keyed by auth token, which stays small however long the tokens are. The memory budget does not count
 * it.
 */
import { createHash } from 'node:crypto';
import { machineMemory } from '@quorate/member/starting';

const ENTRIES_MAX = 10_000;
/** Tokens up to this length are used as map keys unhashed. Hashing every token would slow down every request. */
const UNHASHED_CHARS_MAX = 256;
/** Share of the heap that the user names in one map may take. */
const NAMES_SHARE = 1 / 256;

/** A digest begins with `#`. A token that does so is hashed too, so that it cannot pass for the digest of another. */
function keyOf(token: string): string {
  if (token.length <= UNHASHED_CHARS_MAX && !token.startsWith('#')) return token;
  return `#${createHash('sha256').update(token, 'utf16le').digest('base64')}`;
}

export class TokenMap<Value> {
  readonly #entries = new Map<string, { readonly value: Value; readonly nameChars: number }>();
  readonly #nameCharsMax = machineMemory().heapBytes * NAMES_SHARE;
  #nameChars = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(token: string): Value | undefined {
    return this.#entries.get(keyOf(token))?.value;
  }

  /** Drops the oldest entries to make room. `name` is the user name that the value keeps, if any. */
  set(token: string, value: Value, name: string = ''): void {
    // The key is copied through bytes, because a V8 substring would keep the whole header in memory.
    const key = Buffer.from(keyOf(token), 'utf16le').toString('utf16le');
    this.#drop(key);
    this.#nameChars += name.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size < ENTRIES_MAX && this.#nameChars <= this.#nameCharsMax) break;
      this.#drop(oldest);
    }
    this.#entries.set(key, { value, nameChars: name.length });
  }

  delete(token: string): void {
    this.#drop(keyOf(token));
  }

  clear(): void {
    this.#entries.clear();
    this.#nameChars = 0;
  }

  #drop(key: string): void {
    this.#nameChars -= this.#entries.get(key)?.nameChars ?? 0;
    this.#entries.delete(key);
  }
}
