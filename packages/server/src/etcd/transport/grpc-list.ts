/**
 * Sends a response with many key-values over gRPC. The response may not fit in memory, so it is encoded in slices as
 * the client reads.
 *
 * A gRPC message starts with its length, so encoding takes two passes: the first computes the size and the second
 * writes the results. A response that fits in one slice needs only one pass.
 *
 * A response of any length uses about 64 KiB of memory. Sorting adds 30 bytes per key (etcd/common/sorted-lists.ts).
 */
import { GrpcStatus, type UnaryCall } from '@quorate/grpc';
import { nodePlatform } from '@quorate/io/node';
import { slicedWork } from '@quorate/member/serving';
import { RangeResponse } from '@quorate/proto';
import { CHEAP_READ_STEPS_MAX, type RangeWalk, SLICE_STEPS } from '@quorate/state-machine';
import { type ListResponse, type RpcFailure, trailersOf } from '../common/service.js';
import { lengthOf, type Piece, piecesOf } from './grpc-pieces.js';
import { keyValueBytes, keyValueBytesMax, writeKeyValue } from './key-value-writer.js';
import { noteAbandonedList, overloadFailure } from './list-overload.js';

const PART_BYTES = 64 * 1024;
/**
 * Maximum size of a response that is encoded in a single pass, in the reusable buffer `shared`. Pass each such response
 * to reply(), which copies it, before encoding the next one.
 */
const SHORT_BYTES_MAX = 256 * 1024;
const shared = nodePlatform.allocate(SHORT_BYTES_MAX);
const NO_PART = new Uint8Array(0);
/** Maximum size of a protobuf message. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;

export class GrpcListSender {
  readonly #call: UnaryCall;
  readonly #list: ListResponse;
  readonly #ended: (code: GrpcStatus) => void;
  /** Encoded size of each range's results, in bytes. The first of the two encoding passes computes these sizes. */
  readonly #resultBytes = new Map<RangeWalk, number>();
  /** Sum of the sizes measured in slices. Measuring stops once the response is known to be too large. */
  #measuredBytes = 0;
  readonly #walks: readonly RangeWalk[];
  /** Pieces of the response that have not been sent yet. */
  #pieces: Piece[] = [];
  #part: Uint8Array = NO_PART;
  #partBytes = 0;
  /** Size of the encoded response, once it is known. */
  bytes = 0;

  /** Calls `ended` once with the gRPC status, just before the call finishes. */
  constructor(call: UnaryCall, list: ListResponse, ended: (code: GrpcStatus) => void) {
    this.#call = call;
    this.#list = list;
    this.#ended = ended;
    this.#walks = [...list.walks.values()];
  }

  begin(): void {
    const { header, walks, response } = this.#list;
    const walk = response.kind === 'range' ? walks.get(response) : undefined;
    if (walk !== undefined && this.#replyAtOnce(RangeResponse.encode({ header }), walk)) return;

    const failure = this.#list.isWrite ? undefined : overloadFailure(this.#call);
    if (failure !== undefined) {
      this.#fail(failure);
      return;
    }

    for (const each of this.#walks) each.retain();
    slicedWork.add(this.#measure, this.#call.peer);
  }

  /**
   * Tries to encode and send the whole response in one step, without yielding to the event loop. Returns whether the
   * response was sent.
   */
  #replyAtOnce(head: Uint8Array, walk: RangeWalk): boolean {
    shared.set(head);
    let at = head.length;
    const stepsMax = slicedWork.mayBegin() ? SLICE_STEPS : CHEAP_READ_STEPS_MAX;
    for (const end = walk.work + stepsMax; walk.work < end && !walk.isDone; ) {
      if (!walk.step()) continue;
      if (at + keyValueBytesMax(walk) > SHORT_BYTES_MAX) {
        this.#resultBytes.set(walk, at - head.length + keyValueBytes(walk));
        return false;
      }
      at = writeKeyValue(shared, at, walk);
    }

    this.#resultBytes.set(walk, at - head.length);
    if (!walk.isDone) return false;
    const tail = RangeResponse.encode({ more: walk.more, count: walk.count });
    if (at + tail.length > SHORT_BYTES_MAX) return false;
    shared.set(tail, at);

    this.bytes = at + tail.length;
    this.#ended(GrpcStatus.ok);
    this.#call.reply(shared.subarray(0, this.bytes));
    this.#list.release();
    return true;
  }

  readonly #measure = (): boolean => {
    if (this.#hasEnded()) return false;

    const walk = this.#walks.find(({ isDone }) => !isDone);
    if (walk !== undefined) {
      let bytes = 0;
      const end = walk.work + SLICE_STEPS;
      while (walk.work < end && !walk.isDone) if (walk.step()) bytes += keyValueBytes(walk);
      this.#resultBytes.set(walk, (this.#resultBytes.get(walk) ?? 0) + bytes);
      this.#measuredBytes += bytes;
      if (this.#measuredBytes <= MESSAGE_BYTES_MAX) return true;
      this.#refuse(this.#measuredBytes);
      return false;
    }

    this.#pieces = piecesOf(this.#list, this.#resultBytes);
    const length = lengthOf(this.#pieces);
    if (length > MESSAGE_BYTES_MAX) {
      this.#refuse(length);
      return false;
    }

    for (const each of this.#walks) each.rewind();
    this.bytes = length;
    this.#call.replyBegin(length);
    slicedWork.add(this.#write, this.#call.peer);
    return false;
  };

  readonly #write = (): boolean => {
    if (this.#hasEnded()) return false;
    if (this.#call.isFull) {
      // Drop the buffer while waiting, so that this response holds only what gRPC has queued and counted in the
      // caller's memory budget.
      this.#flush();
      this.#part = NO_PART;
      this.#call.onDrain(() => slicedWork.add(this.#write, this.#call.peer));
      return false;
    }

    const [piece] = this.#pieces;
    if (piece === undefined) {
      this.#flush();
      this.#list.release();
      this.#ended(GrpcStatus.ok);
      this.#call.end(GrpcStatus.ok);
      return false;
    }

    if (piece instanceof Uint8Array) {
      this.#addEncoded(piece);
      this.#pieces.shift();
    } else {
      const { walk, tag } = piece;
      let bytes = 0;
      for (const end = walk.work + SLICE_STEPS; walk.work < end && bytes < PART_BYTES && !walk.isDone; ) {
        if (walk.step()) bytes += this.#add(walk, tag);
      }
      if (walk.isDone) this.#pieces.shift();
    }
    return true;
  };

  #addEncoded(bytes: Uint8Array): void {
    this.#ensureCapacity(bytes.length);
    if (bytes.length > PART_BYTES) {
      this.#call.replyPart(bytes);
    } else {
      this.#part.set(bytes, this.#partBytes);
      this.#partBytes += bytes.length;
    }
  }

  /** Appends the iterator's current key-value pair and returns its encoded size. */
  #add(walk: RangeWalk, tag: number): number {
    const bytes = keyValueBytes(walk);
    if (bytes > PART_BYTES) {
      const whole = nodePlatform.allocate(bytes);
      writeKeyValue(whole, 0, walk, tag);
      this.#addEncoded(whole);
    } else {
      this.#ensureCapacity(bytes);
      this.#partBytes = writeKeyValue(this.#part, this.#partBytes, walk, tag);
    }
    return bytes;
  }

  #ensureCapacity(bytes: number): void {
    if (this.#partBytes + bytes > PART_BYTES) this.#flush();
    if (this.#part === NO_PART) this.#part = nodePlatform.allocate(PART_BYTES);
  }

  #flush(): void {
    if (this.#partBytes === 0) return;
    this.#call.replyPart(this.#part.subarray(0, this.#partBytes));
    this.#partBytes = 0;
    // Allocate a new buffer if gRPC still has the old one queued.
    if (this.#call.bytesQueued > 0) this.#part = NO_PART;
  }

  #refuse(length: number): void {
    this.#fail(this.#list.tooLarge(length, MESSAGE_BYTES_MAX));
  }

  #fail(failure: RpcFailure): void {
    const { code, message } = failure;
    this.#list.release();
    this.#ended(code as GrpcStatus);
    this.#call.fail(code as GrpcStatus, message, trailersOf(failure));
  }

  /**
   * Whether the list has failed, or the call was cancelled: by the client, or because the client left the response
   * unread for too long.
   */
  #hasEnded(): boolean {
    if (this.#call.isCancelled) {
      noteAbandonedList(this.#call);
      this.#list.release();
      this.#ended(GrpcStatus.cancelled);
      return true;
    }
    const failure = this.#list.failure();
    if (failure !== undefined) this.#fail(failure);
    return failure !== undefined;
  }
}
