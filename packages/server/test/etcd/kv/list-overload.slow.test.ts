/** An overloaded member refuses further long reads of the connection that overloads it, and no others. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { UnaryCall } from '@quorate/grpc';
import { slicedWork } from '@quorate/member/internal';
import { waitFor } from '@quorate/testkit/servers/sockets';
import type { ListResponse } from '../../../src/etcd/common/service.js';
import { GrpcListSender } from '../../../src/etcd/transport/grpc-list.js';
import { WAITING_LISTS_MAX } from '../../../src/etcd/transport/list-overload.js';

const HOUR_MS = 3_600_000;

class Call {
  isCancelled = false;
  isReleased = false;
  refusal: string | undefined;
  peer = 'flood';
  deadlineMs = performance.now() + HOUR_MS;

  fail(_code: number, message: string): void {
    this.refusal = message;
  }
}

test('long reads are refused from a missed deadline behind a backlog until no read waits', async (t) => {
  const calls: Call[] = [];
  /** Begins a list that ends only when its call is cancelled. */
  const begin = (fields: Partial<Call> = {}, isWrite = false): Call => {
    const call = Object.assign(new Call(), fields);
    const walk = { isDone: false, work: 0, retain: () => {}, step: () => void (walk.work += 1_000) };
    const release = (): void => void (call.isReleased = true);
    const list = { isWrite, response: { kind: 'txn' }, walks: new Map([[{}, walk]]), failure: () => {}, release };
    new GrpcListSender(call as unknown as UnaryCall, list as unknown as ListResponse, () => {}).begin();
    calls.push(call);
    return call;
  };
  const burst = (): readonly Call[] => Array.from({ length: 2 * WAITING_LISTS_MAX }, () => begin());
  const abandon = (fields: Partial<Call>): Promise<void> => {
    const call = begin({ ...fields, isCancelled: true });
    return waitFor(() => call.isReleased);
  };
  const cancelAll = (): Promise<void> => {
    for (const call of calls) call.isCancelled = true;
    return waitFor(() => slicedWork.isIdle);
  };
  t.after(cancelAll);

  assert.ok(burst().every(({ refusal }) => refusal === undefined));
  await abandon({});
  await abandon({ peer: 'impatient', deadlineMs: 0 });
  assert.equal(begin().refusal, undefined);

  await abandon({ deadlineMs: 0 });
  const refused = begin();
  assert.match(String(refused.refusal), /too many lists/);
  assert.ok(refused.isReleased);
  const others = [begin({ peer: 'another' }), begin({ deadlineMs: Number.POSITIVE_INFINITY }), begin({}, true)];
  assert.ok(others.every(({ refusal }) => refusal === undefined));

  await cancelAll();
  assert.ok(burst().every(({ refusal }) => refusal === undefined));
});
