/**
 * Remembers the highest revision that the client has seen, so that a serializable read at another member does not go
 * back in time.
 */
import type { ResponseHeader } from '@quorate/proto';

export class RevisionHighWater {
  /** The header with the highest revision. */
  highest: ResponseHeader | undefined;

  observe(header: ResponseHeader | undefined): void {
    const { highest } = this;
    if (header === undefined || header.revision === 0) return;
    if (highest === undefined || header.revision > highest.revision || header.clusterId !== highest.clusterId) {
      this.highest = header;
    }
  }

  /**
   * Resets `highest` to the header of a linearizable read, if it still equals `from`. This lowers the revision only
   * after a restore.
   */
  reset(from: ResponseHeader, header: ResponseHeader | undefined): void {
    if (this.highest === from) this.highest = header;
  }
}

/**
 * Returns whether a response comes from another member of the same cluster, which has not reached the revision of
 * `highest`.
 */
export function isBehind(header: ResponseHeader | undefined, highest: ResponseHeader): boolean {
  if (header === undefined || header.revision >= highest.revision) return false;
  return header.clusterId === highest.clusterId && header.memberId !== highest.memberId;
}

export function headerOf(response: unknown): ResponseHeader | undefined {
  return (response as { readonly header?: ResponseHeader }).header;
}
