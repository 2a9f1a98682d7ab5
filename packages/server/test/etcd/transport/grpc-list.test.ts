/** Tests that range responses do not overwrite each other, although they are all encoded in one shared buffer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { UnaryCall } from '@quorate/grpc';
import { RangeResponse } from '@quorate/proto';
import { postponedRangeResponse, rangeOf, type StateMachine } from '@quorate/state-machine';
import { runEtcd, text } from '@quorate/testkit/servers/server';
import { PendingListResponse } from '../../../src/etcd/kv/list.js';
import { GrpcListSender } from '../../../src/etcd/transport/grpc-list.js';

test("consecutive range requests do not overwrite each other's responses", async (t) => {
  const { member } = await runEtcd(t);
  await member.kv.put('a', 'first');
  await member.kv.put('b', 'other');
  const store = member.executor.store() as StateMachine;
  const header = { clusterId: 0n, memberId: 0n, raftTerm: 0, revision: store.revision };
  const answers: Record<string, string[]> = {};
  const list = (key: string, ended: () => void): void => {
    const walk = store.walkRange(rangeOf(key, `${key}~`));
    assert.ok(!('kind' in walk));
    const reply = (message: Uint8Array): void => {
      answers[key] = RangeResponse.decode(message).kvs.map(({ value }) => text(value));
    };
    const response = postponedRangeResponse(store.revision);
    new GrpcListSender(
      { reply } as UnaryCall,
      new PendingListResponse(
        header,
        { response, walks: new Map([[response, walk]]) },
        { tryGrow: () => true, release: ended },
      ),
      () => {},
    ).begin();
  };
  list('a', () => list('b', () => {}));
  assert.deepEqual(answers, { a: ['first'], b: ['other'] });
});
