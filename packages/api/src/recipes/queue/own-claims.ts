/** The claims with a worker's lease, as its dispatcher reports them. The reports may come before or after the responses to its own writes. */
import type { DispatchResponse } from '@quorate/proto';

export class OwnClaims {
  #revision = 0;
  /** The revision of each claim, by the job's id. */
  readonly #reported = new Map<string, number>();
  /** The claims that the worker has ended before they were reported. */
  readonly #ended = new Map<string, number>();

  see({ revision, claims }: DispatchResponse, isFirst: boolean): void {
    if (isFirst) for (const known of [this.#reported, this.#ended]) known.clear();
    this.#revision = revision;
    for (const claim of claims) {
      const ended = this.#ended.get(claim.id) ?? 0;
      if (claim.revision > ended) this.#reported.set(claim.id, claim.revision);
      else this.#reported.delete(claim.id);
      if (claim.revision >= ended) this.#ended.delete(claim.id);
    }
  }

  revisionOf(id: string): number | undefined {
    return this.#reported.get(id);
  }

  /** Whether the claim that was written at `revision` is known to be gone. */
  isLost(id: string, revision: number): boolean {
    return this.#revision >= revision && this.#reported.get(id) !== revision;
  }

  end(id: string, revision: number): void {
    if ((this.#reported.get(id) ?? 0) <= revision) this.#reported.delete(id);
    if (this.#revision < revision) this.#ended.set(id, revision);
  }
}
