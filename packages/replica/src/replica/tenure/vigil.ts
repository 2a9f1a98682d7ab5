/**
 * Takes over a data folder whose owner may have died on another machine. Watches the owner's claim, and revokes it if it is not renewed in
 * time.
 *
 * The owner may resume at any moment. So the claim is first revoked atomically, which blocks further renewals, and then read again. If that
 * read shows a last-moment renewal, the claim is restored.
 */

/** Other processes' claims to a folder. Each claim has a `sign`: a fingerprint that changes with every renewal. */
export interface ForeignClaims {
  /** The claim's current fingerprint; undefined if the claim is gone. */
  signOf(claim: string): string | undefined;
  /** Revokes the claim, so that its owner can no longer renew it. Returns its last fingerprint. */
  take(claim: string): string | undefined;
  giveBack(claim: string): void;
}

export class Vigil {
  readonly #claims: ForeignClaims;
  readonly #signs: ReadonlyMap<string, string | undefined>;
  readonly #untilMs: number;

  /** `nowMs` may come from any clock that never goes back. */
  constructor(claims: ForeignClaims, names: readonly string[], stillMs: number, nowMs: number) {
    this.#claims = claims;
    this.#signs = new Map(names.map((name) => [name, claims.signOf(name)]));
    this.#untilMs = nowMs + stillMs;
  }

  /** Polls the claims. Returns `alive` if one was renewed, `over` once all are revoked, or undefined if the caller should poll again. */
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
