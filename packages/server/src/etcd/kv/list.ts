/** Holds the memory of a response that is sent in slices, and ends the response if it takes too much. */
import { GRPC_CODES, type ResponseHeader } from '@quorate/proto';
import type { LongResponse, RangeWalk, Response } from '@quorate/state-machine';
import { messageTooLarge } from '../common/errors.js';
import type { ListResponse, RpcFailure } from '../common/service.js';
import type { SortReservation } from '../common/sorted-lists.js';

/** The error for a client that reads its range results too slowly. Unread results tie up the server's memory. */
export const TOO_SLOW: RpcFailure = {
  code: GRPC_CODES.UNAVAILABLE,
  refusal: 'Interrupted',
  message: 'etcdserver: the client read the list too slowly',
};

const NO_SORT_CAPACITY: RpcFailure = {
  code: GRPC_CODES.RESOURCE_EXHAUSTED,
  refusal: 'Rejected',
  message: 'etcdserver: this member does not have enough memory to sort the list: request fewer keys',
};

/**
 * Builds the error for a write that was applied but whose response failed. It must not cause a retry. Quorate's client
 * matches the start of this text.
 */
function appliedWriteFailure(reason: string): RpcFailure {
  return {
    code: GRPC_CODES.RESOURCE_EXHAUSTED,
    refusal: 'AnswerTooLarge',
    message: `etcdserver: applied, but its answer has ${reason}`,
  };
}

const WRITE_TOO_SLOW = appliedWriteFailure('been read too slowly');
const WRITE_NO_SORT_CAPACITY = appliedWriteFailure(
  'more keys to sort than this member has memory for: request fewer keys',
);

export class PendingListResponse implements ListResponse {
  readonly header: ResponseHeader;
  readonly response: Response;
  readonly walks: ReadonlyMap<Response, RangeWalk>;
  readonly isWrite: boolean;
  readonly #reservation: SortReservation;

  /**
   * The range iterators in `walks` must be retained with keep(), or have been created in the current event loop
   * iteration.
   */
  constructor(
    header: ResponseHeader,
    { response, walks }: LongResponse,
    reservation: SortReservation,
    isWrite = false,
  ) {
    this.header = header;
    this.response = response;
    this.walks = walks;
    this.#reservation = reservation;
    this.isWrite = isWrite;
  }

  failure(): RpcFailure | undefined {
    let sortedKeys = 0;
    for (const walk of this.walks.values()) {
      if (walk.isAborted) return this.isWrite ? WRITE_TOO_SLOW : TOO_SLOW;
      sortedKeys += walk.sortedKeys;
    }
    if (this.#reservation.tryGrow(sortedKeys)) return undefined;
    return this.isWrite ? WRITE_NO_SORT_CAPACITY : NO_SORT_CAPACITY;
  }

  tooLarge(bytes: number, bytesMax: number): RpcFailure {
    return this.isWrite
      ? appliedWriteFailure(`more than ${bytesMax} bytes: request less data`)
      : messageTooLarge(bytes, bytesMax);
  }

  release(): void {
    for (const walk of this.walks.values()) walk.release();
    this.#reservation.release();
  }
}
