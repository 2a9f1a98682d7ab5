/** The byte-level fast path for put requests must give the same results as the path that decodes messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import type { MemberExecutor } from '@quorate/member';
import { type MessageInit, ProtoError, PutRequest, PutResponse, SERVICES } from '@quorate/proto';
import type { Failure, Result } from '@quorate/replica';
import { type Command, decodeCommand, encodeCommand, type Response } from '@quorate/state-machine';
import { assertEtcdError, call, executorWith, runEtcd } from '@quorate/testkit/servers/server';
import * as fc from 'fast-check';
import type { EtcdDependencies } from '../../../src/etcd/common/dependencies.js';
import { Headers } from '../../../src/etcd/common/header.js';
import type { CallContext, DirectCall, Reply, ServedMethod } from '../../../src/etcd/common/service.js';
import { KvService } from '../../../src/etcd/kv/kv.js';
import { plainPutCommand } from '../../../src/etcd/kv/plain-put.js';

const { Put, Range } = SERVICES['etcdserverpb.KV'];
const RUNS = 3_000;

const success = (value: Response): Result<Response> => ({ ok: true, value });

/** Runs one of the KV service's two Put handlers, and returns the command that it submits to the member, if any. */
function submittedCommand(run: (put: Extract<ServedMethod, { kind: 'unary' }>) => unknown): Uint8Array | undefined {
  const commands: Uint8Array[] = [];
  const executor = {
    put: (command: Uint8Array) => commands.push(command),
    execute: (command: Command) => commands.push(encodeCommand(nodePlatform, command)),
  };
  const deps = { executor, settings: { requestBytesMax: Infinity }, sortedLists: {} } as unknown as EtcdDependencies;
  const put = new KvService(deps).methods().find(({ method }) => method.path === Put.path);
  assert.ok(put?.kind === 'unary');

  run(put);
  return commands[0];
}

/** Returns the command that the ordinary path builds, or undefined if it rejects the request. */
function ordinaryCommand(request: Uint8Array): Uint8Array | undefined {
  const context = { requestBytes: request.length } as CallContext;
  const reply = { fail: () => {} } as unknown as Reply<unknown>;
  try {
    return submittedCommand((put) => put.handler(PutRequest.decode(request), context, reply));
  } catch (error) {
    if (error instanceof ProtoError) return undefined;
    throw error;
  }
}

/** Returns a command's bytes. A put with a TTL gets a random lease id, so it is decoded and that id is masked. */
function comparable(bytes: Uint8Array): unknown {
  const command = decodeCommand(nodePlatform, bytes);
  const { operation } = command;
  const hasTtl = operation.kind === 'put' && operation.update !== undefined && operation.lease !== 0n;
  return hasTtl ? { ...command, operation: { ...operation, lease: 'random' } } : Buffer.from(bytes);
}

/**
 * Returns whether the request takes the fast path. If it does, also asserts that the fast and ordinary paths build the
 * same command.
 */
function check(request: Uint8Array): boolean {
  const fast = submittedCommand((put) => put.direct?.(request, {} as DirectCall));
  if (fast === undefined) return false;

  const ordinary = ordinaryCommand(request) ?? assert.fail('the ordinary path rejects this request');
  assert.deepEqual(comparable(fast), comparable(ordinary));
  return true;
}

/** The fields that Quorate's client adds to a put. */
const added: fc.Arbitrary<MessageInit<PutRequest>> = fc.oneof(
  fc.constantFrom({}, { prevKv: true, omitPrev: true }),
  fc
    .constantFrom(1, 128, 600_000, 2 ** 53 - 1)
    .map((ttlMs) => ({ prevKv: true, omitPrev: true, lease: 1n, ignoreLease: true, ttlMs })),
);

const sized = (sizes: readonly number[]): fc.Arbitrary<Uint8Array> =>
  fc.oneof(
    fc.uint8Array({ maxLength: 200 }),
    fc.constantFrom(...sizes).map((size) => new Uint8Array(size).fill(size)),
  );
const key = sized([0, 1, 127, 128, 300, 16_383, 16_384]);
const value = sized([0, 1, 127, 128, 16_383, 16_384, 70_000, 2 ** 21 - 1, 2 ** 21]);

test('the optimized and general put decoders produce the same command for puts of any size', () => {
  fc.assert(
    fc.property(key, value, added, (aKey, aValue, fields) => {
      const isShort = check(PutRequest.encode({ key: aKey, value: aValue, ...fields }));
      const isExpected = aKey.length > 0 && (aValue.length > 0 || fields.omitPrev === true);
      assert.equal(isShort, isExpected);
    }),
    { numRuns: 500 },
  );
});

test('a put with a lease, ignore_value or ignore_lease does not take the fast path', () => {
  const flags = { prevKv: fc.boolean(), ignoreValue: fc.boolean(), ignoreLease: fc.boolean() };
  const request = fc.record({ key, value, lease: fc.bigInt(-2n, 2n), ...flags });
  fc.assert(
    fc.property(request, (message) => {
      const isPlain = !message.ignoreValue && !message.ignoreLease && message.lease === 0n;
      const isShort = check(PutRequest.encode(message));
      assert.ok(isPlain || !isShort);
    }),
    { numRuns: 500 },
  );
});

test('the optimized put decoder rejects every malformed request that the general decoder rejects', () => {
  const small = fc.record({ key: fc.uint8Array({ maxLength: 6 }), value: fc.uint8Array({ maxLength: 6 }) });
  const damage = fc.array(fc.tuple(fc.nat(20), fc.constantFrom(0, 1, 2, 0x0a, 0x12, 0x18, 0x7f, 0x80, 0x81, 0xff)), {
    maxLength: 3,
  });
  fc.assert(
    fc.property(small, added, damage, fc.nat(3), (message, fields, damages, cut) => {
      const bytes = Uint8Array.from(PutRequest.encode({ ...message, ...fields }));
      for (const [at, byte] of damages) if (at < bytes.length) bytes[at] = byte;
      check(bytes);
      check(bytes.subarray(0, Math.max(0, bytes.length - cut)));
      check(Uint8Array.of(...bytes, ...damages.map(([, byte]) => byte)));
    }),
    { numRuns: RUNS },
  );
  fc.assert(
    fc.property(fc.array(fc.constantFrom(0, 1, 2, 3, 0x0a, 0x12, 0x18, 0x80, 0x81), { maxLength: 9 }), (bytes) => {
      check(Uint8Array.from(bytes));
    }),
    { numRuns: RUNS },
  );
});

test('a put whose length is encoded as an overlong varint does not take the fast path', () => {
  const padded = [
    [0x0a, 0x81, 0x00, 0x61, 0x12, 0x01, 0x62],
    [0x0a, 0x01, 0x61, 0x12, 0x81, 0x00, 0x62],
    [0x0a, 0x81, 0x80, 0x00, 0x61, 0x12, 0x01, 0x62],
    [0x0a, 0x01, 0x61, 0x12, 0x81, 0x80, 0x80, 0x00, 0x62],
  ];
  for (const bytes of padded) {
    assert.equal(plainPutCommand(Uint8Array.from(bytes)), undefined);
    assert.notEqual(ordinaryCommand(Uint8Array.from(bytes)), undefined);
  }
});

const refusal = (code: Failure['code']): Failure => ({
  ok: false,
  code,
  outcome: 'rejected',
  message: 'in other words',
});

const identity = fc.oneof(fc.nat(2 ** 31 - 1), fc.maxSafeNat());
const number = fc.oneof(fc.constantFrom(0, 127, 128, 16_383, 16_384, 2 ** 31 - 1, 2 ** 31, 2 ** 32), fc.maxSafeNat());

test('the optimized and general encoders produce identical put responses', () => {
  fc.assert(
    fc.property(identity, identity, fc.array(fc.tuple(number, number)), (clusterId, memberId, answers) => {
      const state = { clusterId, memberId, revision: 0, raftTerm: 0 };
      const headers = new Headers({ header: state } as unknown as MemberExecutor);
      for (const [revision, raftTerm] of answers) {
        state.raftTerm = raftTerm;
        const message = PutResponse.encode({ header: headers.now(revision), prevKv: undefined });
        assert.deepEqual(Buffer.from(headers.encodeEmptyResponse(revision)), Buffer.from(message));
      }
    }),
  );
});

test('the optimized and general put handlers return the same results and errors', async (t) => {
  let end: Result<Response> | number = 0;
  const answering = (executor: MemberExecutor): MemberExecutor =>
    executorWith(executor, {
      execute: (_, done) =>
        done(typeof end === 'number' ? success({ kind: 'put', revision: end, previous: undefined }) : end),
      put: (_, waiter) => {
        if (typeof end === 'number') waiter.put(end);
        else waiter.done(end);
      },
    });
  const server = await runEtcd(t, { executor: answering });
  const outcome = (request: Parameters<typeof PutRequest.encode>[0]): Promise<unknown> =>
    call(server, Put, request).catch(({ code, details }: { code: number; details: string }) => ({ code, details }));
  const ends: (Result<Response> | number)[] = [
    7,
    success({ kind: 'put', revision: 300, previous: undefined }),
    success({ kind: 'error', code: 'no-space' }),
    success({ kind: 'error', code: 'corrupt' }),
    refusal('no-leader'),
    refusal('outcome-unknown'),
    refusal('busy'),
    refusal('configuration-refused'),
  ];
  for (end of ends) {
    const short = await outcome({ key: Buffer.from('a'), value: Buffer.from('1') });
    // Protobuf omits an empty value from the encoded request, so this request takes the ordinary path instead of the
    // fast path.
    assert.deepEqual(short, await outcome({ key: Buffer.from('a') }));
  }
});

test('the optimized put handler performs the same checks as the general handler', async (t) => {
  const request = { key: Buffer.from('a'), value: Buffer.alloc(100) };
  const small = await runEtcd(t, { requestBytesMax: 50 });
  await assertEtcdError(call(small, Put, request), 'RequestTooLarge');
  const learner = await runEtcd(t, { executor: (executor) => executorWith(executor, { isLearner: () => true }) });
  await assertEtcdError(call(learner, Put, request), 'NotSupportedForLearner');
  const alone = await runEtcd(t, { executor: (executor) => executorWith(executor, { hasLeader: () => false }) });
  await assertEtcdError(call(alone, Put, request, { hasleader: 'true' }), 'NoLeader');
  assert.equal((await call(alone, Put, request)).header?.revision, 2);
  assert.equal((await call(alone, Range, { key: request.key })).kvs[0]?.value.length, 100);
});
