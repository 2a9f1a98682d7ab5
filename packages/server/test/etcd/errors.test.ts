/** Tests how each of a member's errors appears to an etcd client. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreError } from '@quorate/client';
import { grpcError } from '@quorate/client/errors';
import type { MemberErrorCode } from '@quorate/member/serving';
import { etcdErrorNameOf, GRPC_CODES } from '@quorate/proto';
import { errorFailure } from '../../src/etcd/common/errors.js';

/** Expected status codes and messages, exactly as etcd 3.7 sends them. */
const EXPECTED: Readonly<Record<MemberErrorCode, readonly [code: keyof typeof GRPC_CODES, text: string]>> = {
  'no-leader': ['UNAVAILABLE', 'etcdserver: no leader'],
  'not-leader': ['FAILED_PRECONDITION', 'etcdserver: not leader'],
  'outcome-unknown': ['UNAVAILABLE', 'etcdserver: request timed out, possibly due to previous leader failure'],
  timeout: ['UNAVAILABLE', 'etcdserver: request timed out'],
  cancelled: ['CANCELED', 'etcdserver: request canceled'],
  busy: ['UNKNOWN', 'etcdserver: too many requests'],
  stopped: ['UNAVAILABLE', 'etcdserver: server stopped'],
  removed: ['UNAVAILABLE', 'etcdserver: server stopped'],
  disk: ['UNAVAILABLE', 'etcdserver: server stopped'],
  'data-folder': ['UNAVAILABLE', 'etcdserver: server stopped'],
  'not-opened': ['UNAVAILABLE', 'etcdserver: server stopped'],
  'out-of-bounds': ['FAILED_PRECONDITION', 'etcdserver: bounded increment 0 would pass its min or max'],
  'key-empty': ['INVALID_ARGUMENT', 'etcdserver: key is not provided'],
  'key-too-long': ['INVALID_ARGUMENT', 'etcdserver: request is too large'],
  'value-too-long': ['INVALID_ARGUMENT', 'etcdserver: request is too large'],
  'request-too-large': ['INVALID_ARGUMENT', 'etcdserver: request is too large'],
  'answer-too-large': ['RESOURCE_EXHAUSTED', 'etcdserver: message'],
  'too-many-keys': ['RESOURCE_EXHAUSTED', 'etcdserver: mvcc: database space exceeded'],
  'no-space': ['RESOURCE_EXHAUSTED', 'etcdserver: mvcc: database space exceeded'],
  'permission-denied': ['PERMISSION_DENIED', 'etcdserver: permission denied'],
  corrupt: ['DATA_LOSS', 'etcdserver: corrupt cluster'],
  compacted: ['OUT_OF_RANGE', 'etcdserver: mvcc: required revision has been compacted'],
  'future-revision': ['OUT_OF_RANGE', 'etcdserver: mvcc: required revision is a future revision'],
  'invalid-argument': ['INVALID_ARGUMENT', 'etcdserver: given member URLs are invalid'],
  'member-not-found': ['NOT_FOUND', 'etcdserver: member not found'],
  'member-exists': ['FAILED_PRECONDITION', 'etcdserver: Peer URLs already exists'],
  'member-not-caught-up': [
    'FAILED_PRECONDITION',
    'etcdserver: can only promote a learner member which is in sync with leader',
  ],
  'not-a-learner': ['FAILED_PRECONDITION', 'etcdserver: can only promote a learner member'],
  'too-many-learners': ['FAILED_PRECONDITION', 'etcdserver: too many learner members in cluster'],
  'not-enough-started': ['UNKNOWN', 'etcdserver: re-configuration failed due to not enough started members'],
  unhealthy: ['UNAVAILABLE', 'etcdserver: unhealthy cluster'],
  'configuration-refused': ['UNAVAILABLE', 'etcdserver: unhealthy cluster'],
  'bad-transferee': ['FAILED_PRECONDITION', 'etcdserver: bad leader transferee'],
};

// These refusals have names that etcd lacks.
const OWN_REFUSALS: Record<string, string> = { 'answer-too-large': 'AnswerTooLarge', 'out-of-bounds': 'OutOfBounds' };

for (const [code, [grpcCode, text]] of Object.entries(EXPECTED)) {
  test(`${code} is reported as "${text}"`, () => {
    const error = new StoreError(code as MemberErrorCode, 'rejected', 'message');
    const status = code === 'answer-too-large' && { httpStatus: 413 };
    const refusal = OWN_REFUSALS[code] ?? etcdErrorNameOf(text);
    assert.deepEqual(errorFailure(error), { code: GRPC_CODES[grpcCode], refusal, message: text, ...status });
  });
}

test('the client reports "answer-too-large" when the response to a write exceeds the size limit', () => {
  const { code, message } = errorFailure(
    new StoreError('answer-too-large', 'unknown', 'applied, but its answer has 9'),
  );
  assert.equal(grpcError(code, 'unknown', message).code, 'answer-too-large');
});
