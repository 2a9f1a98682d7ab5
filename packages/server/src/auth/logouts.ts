/**
 * The tokens whose users have logged out. Each has an empty key in the store until the token would have expired, so
 * every member refuses the token, also after a restart. The key is named after a digest: only a holder of the token can
 * compute the name, and the name does not reveal the token.
 */
import { createHash } from 'node:crypto';
import type { StateMachine } from '@quorate/state-machine';
import { TokenMap } from './token-map.js';

/** Returns the key that marks the token's logout. The name omits the signature, which has several valid encodings. */
export function logoutKeyOf(token: string): string {
  const signedPart = token.slice(0, token.lastIndexOf('.'));
  return `quorate/logouts/${createHash('sha256').update(signedPart).digest('hex')}`;
}

interface Lookup {
  readonly key: string;
  /** The store's revision at the last lookup that did not find the key. */
  absentAt: number;
}

export class Logouts {
  /** Cached lookups, because a digest takes longer than most reads. */
  readonly #lookups = new TokenMap<Lookup>();

  has(store: Pick<StateMachine, 'revision' | 'get'>, token: string): boolean {
    let lookup = this.#lookups.get(token);
    if (lookup === undefined) {
      lookup = { key: logoutKeyOf(token), absentAt: 0 };
      this.#lookups.set(token, lookup);
    }

    if (lookup.absentAt === store.revision) return false;
    if (store.get(lookup.key) !== undefined) return true;
    lookup.absentAt = store.revision;
    return false;
  }
}
