/** Remembers the highest revision that the client has seen, so that a serializable read at another member does not go back in time. */
import type { ResponseHeader } from '@quorate/proto';

export class HighWater {
  /** The header with the highest revision. */
  mark: ResponseHeader | undefined;

  see(header: ResponseHeader | undefined): void {
    const { mark } = this;
    if (header === undefined || header.revision === 0) return;
    if (mark === undefined || header.revision > mark.revision || header.clusterId !== mark.clusterId)
      this.mark = header;
  }

  /** Resets `highest` to the header of a linearizable read, if it still equals `from`. This lowers the revision only after a restore. */
  correct(from: ResponseHeader, header: ResponseHeader | undefined): void {
    if (this.mark === from) this.mark = header;
  }
}

/** Returns whether a response comes from another member of the same cluster, which has not reached the revision of `highest`. */
export function isBehind(header: ResponseHeader | undefined, mark: ResponseHeader): boolean {
  if (header === undefined || header.revision >= mark.revision) return false;
  return header.clusterId === mark.clusterId && header.memberId !== mark.memberId;
}

export function headerOf(response: unknown): ResponseHeader | undefined {
  return (response as { readonly header?: ResponseHeader }).header;
}
