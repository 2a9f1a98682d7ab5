/**
 * Tracks which claims the store holds under this worker's lease, as the dispatcher reports them. The worker uses this
 * to notice that a running job has lost its claim, or that a claim was written although its response never arrived.
 *
 * A report may arrive before or after the response to the worker's own write, so revisions decide which is newer.
 */
import type { DispatchResponse } from '@quorate/proto';

export class OwnClaims {
  /** Revision up to which the dispatcher has reported all changes. */
  #reportedRevision = 0;
  /** The revision of each reported claim that the worker has not ended, by job id. */
  readonly #active = new Map<string, number>();
  /**
   * The revision of each claim that ended before it was reported, by job id. The late report must not bring the claim
   * back.
   */
  readonly #endedBeforeReport = new Map<string, number>();

  /** Applies a dispatcher's response. Its first response lists all claims, and later ones list the changes. */
  apply({ revision, claims }: DispatchResponse, isFirst: boolean): void {
    if (isFirst) {
      this.#active.clear();
      this.#endedBeforeReport.clear();
    }
    this.#reportedRevision = revision;
    for (const claim of claims) this.#applyClaim(claim.id, claim.revision);
  }

  /** `revision` is the revision that created the claim, or 0 if the claim was deleted. */
  #applyClaim(id: string, revision: number): void {
    const endedRevision = this.#endedBeforeReport.get(id) ?? 0;
    const isActive = revision > endedRevision;
    if (isActive) this.#active.set(id, revision);
    else this.#active.delete(id);
    const hasCaughtUp = revision >= endedRevision;
    if (hasCaughtUp) this.#endedBeforeReport.delete(id);
  }

  revisionOf(id: string): number | undefined {
    return this.#active.get(id);
  }

  /** Whether the claim that was written at `revision` is known to be gone. */
  isLost(id: string, revision: number): boolean {
    return this.#isReported(revision) && this.#active.get(id) !== revision;
  }

  /** Records that the worker has ended the claim that was written at `revision`. */
  end(id: string, revision: number): void {
    const hasNewerClaim = (this.#active.get(id) ?? 0) > revision;
    if (!hasNewerClaim) this.#active.delete(id);
    if (!this.#isReported(revision)) this.#endedBeforeReport.set(id, revision);
  }

  #isReported(revision: number): boolean {
    return revision <= this.#reportedRevision;
  }
}
