/** The header of every response: cluster, member, revision and term. */

import { varintBytes, writeVarint } from '@quorate/common/integers';
import type { MemberExecutor } from '@quorate/member';
import { ResponseHeader } from '@quorate/proto';

/** Creates response headers. Caches the cluster id and member id as 64-bit integers. */
export class Headers {
  readonly #executor: MemberExecutor;
  readonly #clusterId: bigint;
  readonly #memberId: bigint;
  /** The cluster id and member id, pre-encoded as protobuf. */
  readonly #encodedIds: Uint8Array;
  #responseBuffer = new Uint8Array(0);

  constructor(executor: MemberExecutor) {
    this.#executor = executor;
    this.#clusterId = BigInt(executor.header.clusterId);
    this.#memberId = BigInt(executor.header.memberId);
    this.#encodedIds = ResponseHeader.encode({ clusterId: this.#clusterId, memberId: this.#memberId });
  }

  get clusterId(): bigint {
    return this.#clusterId;
  }

  get memberId(): bigint {
    return this.#memberId;
  }

  /**
   * Encodes a response that contains only a header, which is the usual response to a put. The bytes are valid until
   * this method is called again.
   */
  encodeEmptyResponse(revision: number): Uint8Array {
    const { raftTerm } = this.#executor.header;
    const revisionAt = 2 + this.#encodedIds.length;
    const termAt = revisionAt + varintFieldBytes(revision);
    const end = termAt + varintFieldBytes(raftTerm);

    if (this.#responseBuffer.length !== end) {
      this.#responseBuffer = new Uint8Array(end);
      this.#responseBuffer[0] = 0x0a;
      // The length prefix fits in one byte, because two ids, a revision and a term take at most 44 bytes.
      this.#responseBuffer[1] = end - 2;
      this.#responseBuffer.set(this.#encodedIds, 2);
    }

    writeVarintField(this.#responseBuffer, revisionAt, 0x18, revision);
    writeVarintField(this.#responseBuffer, termAt, 0x20, raftTerm);
    return this.#responseBuffer;
  }

  /** Builds a response header for `revision`, which defaults to the store's current revision [E4]. */
  now(revision: number = this.#executor.header.revision): ResponseHeader {
    return {
      clusterId: this.#clusterId,
      memberId: this.#memberId,
      revision,
      raftTerm: this.#executor.header.raftTerm,
    };
  }
}

/** Length of an encoded field with its tag. Proto3 omits zeros. */
function varintFieldBytes(value: number): number {
  return value === 0 ? 0 : 1 + varintBytes(value);
}

function writeVarintField(into: Uint8Array, offset: number, tag: number, value: number): void {
  if (value === 0) return;
  into[offset] = tag;
  writeVarint(into, offset + 1, value);
}
