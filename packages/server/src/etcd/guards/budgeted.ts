/**
 * Tells the budget what only a call's method knows: that the member still holds a request whose client has left, and that a read is small.
 * The handlers must answer every call, also a cancelled one, because the answer ends the charge.
 */
import { type RangeRequest, SERVICES, type TxnRequest } from '@quorate/proto';
import type { ServedStore } from '@quorate/replica';
import type { RangeOperation } from '@quorate/store';
import type { Budget } from '../../budget/budget.js';
import type { Claim } from '../../budget/claim.js';
import { SMALL_BYTES } from '../../budget/unread.js';
import type { EtcdOwner } from '../common/owner.js';
import type { Reply, Served, UnaryHandler } from '../common/service.js';
import { Refused, rangeOperation } from '../common/translate.js';

const { Range, Txn } = SERVICES['etcdserverpb.KV'];
/** Most steps through the store that finding the size of a response may take. */
const STEPS_MAX = 256;
/** Bytes of a result besides its key and value. */
const RESULT_BYTES = 64;

export function budgeted(
  { door }: EtcdOwner,
  served: readonly Served[],
  budget: Budget | undefined,
): readonly Served[] {
  if (budget === undefined) return served;
  return served.map((one) => {
    if (one.kind !== 'unary') return one;
    const { method, direct } = one;
    const handler: UnaryHandler<unknown, unknown> = (request, call, reply) => {
      const { claim } = call;
      if (claim === undefined) return one.handler(request, call, reply);
      const reads = readsOf(method.path, request);
      if (reads !== undefined) claim.isSmall = () => isSmall(door.store(), reads);
      pinned(claim, reply, (reported) => one.handler(request, call, reported));
    };
    // The direct path has no claim, so it serves only the calls that are small and unlikely to wait.
    const isEasy = (request: Uint8Array): boolean =>
      request.length <= SMALL_BYTES && door.hasLeader() && !(method.path === Range.path && budget.unread.isFilling);
    return { ...one, handler, direct: direct && ((request, call) => isEasy(request) && direct(request, call)) };
  });
}

/** Pins the claim until the call is answered, except during a wait for capacity, which the transport drops when the client leaves. */
function pinned(claim: Claim, reply: Reply<unknown>, handle: (reply: Reply<unknown>) => void): void {
  let unpin: (() => void) | undefined;
  const run = (work: () => void): void => {
    unpin = claim.pin();
    try {
      work();
    } catch (error) {
      unpin();
      throw error;
    }
  };
  const after = (): Reply<unknown> => {
    unpin?.();
    return reply;
  };
  run(() =>
    handle({
      ok: (message) => after().ok(message),
      fail: (failure) => after().fail(failure),
      list: (list) => after().list(list),
      whenCapacity: (then) => after().whenCapacity(() => run(then)),
    }),
  );
}

/** Returns the ranges of a call that consists of nothing else. */
function readsOf(path: string, request: unknown): readonly RangeOperation[] | undefined {
  try {
    if (path === Range.path) return [rangeOperation(request as RangeRequest)];
    if (path !== Txn.path) return undefined;
    const { success, failure } = request as TxnRequest;
    if (success.length + failure.length > STEPS_MAX) return undefined;
    const ranges = [...success, ...failure].map(({ requestRange }) => requestRange);
    return ranges.every((range) => range !== undefined) ? ranges.map(rangeOperation) : undefined;
  } catch (error) {
    // The handler reports an invalid range.
    if (error instanceof Refused) return undefined;
    throw error;
  }
}

function isSmall(store: ServedStore, reads: readonly RangeOperation[]): boolean {
  let bytes = 0;
  let steps = 0;
  for (const read of reads) {
    const walk = store.walkRange(read);
    if ('kind' in walk) continue;
    while (!walk.isDone && bytes <= SMALL_BYTES && steps++ < STEPS_MAX) {
      if (walk.step()) bytes += RESULT_BYTES + walk.keyBytes + (read.keysOnly ? 0 : walk.record.valueLength);
    }
    const { isDone } = walk;
    walk.release();
    if (!isDone) return false;
  }
  return bytes <= SMALL_BYTES;
}
