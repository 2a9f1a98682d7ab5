/**
 * Takes over a data directory from its owner, a process on another machine that may have died. A live owner keeps renewing its lock file.
 * This process revokes a lock file that is not renewed in time.
 *
 * The owner may only be paused, and could renew its file at any moment. Revoking takes two steps to handle this race:
 * 1. Revoke the file atomically, which blocks further renewals.
 * 2. Check whether the owner renewed the file just before step 1. If so, restore the file.
 */

/** The lock files that other processes have created in a data directory. */
export interface ForeignClaims {
  /** Returns a value that changes whenever the lock file is renewed, or undefined if the file is gone. */
  signOf(claim: string): string | undefined;
  /**
   * Revokes a lock file, so that its owner can no longer renew it. Returns the fingerprintOf() value that the file had when it was revoked.
   */
  take(claim: string): string | undefined;
  giveBack(claim: string): void;
}

export class Takeover {
  readonly #claims: ForeignClaims;
  readonly #signs: ReadonlyMap<string, string | undefined>;
  readonly #untilMs: number;

  /** `nowMs` may come from any clock that never goes back. */
  constructor(claims: ForeignClaims, names: readonly string[], stillMs: number, nowMs: number) {
    this.#claims = claims;
    this.#signs = new Map(names.map((name) => [name, claims.signOf(name)]));
    this.#untilMs = nowMs + stillMs;
  }

  /**
   * Polls the other processes' lock files, and revokes them if none is renewed in time. Returns:
   * - `{ alive }` with the name of a lock file that its owner has renewed;
   * - 'over' once all lock files are revoked;
   * - undefined if the caller should poll again.
   */
  look(nowMs: number): { readonly alive: string } | 'over' | undefined {
    for (const [name, sign] of this.#signs) {
      const present = this.#claims.signOf(name);
      if (present !== undefined && present !== sign) return { alive: name };
    }
    return nowMs < this.#untilMs ? undefined : this.#takeAll();
  }

  #takeAll(): { readonly alive: string } | 'over' {
    const taken: string[] = [];
    for (const [name, sign] of this.#signs) {
      const last = this.#claims.take(name);
      if (last === undefined) continue;
      taken.push(name);
      if (last === sign) continue;
      for (const one of taken) this.#claims.giveBack(one);
      return { alive: name };
    }
    return 'over';
  }
}
