/** Tests that a guard which is turned on also covers the streams that are open already. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GRPC_CODES, SERVICES } from '@quorate/proto';
import type { AuditEntry } from '../../src/auth/audit.js';
import { CALLER_DEFAULTS, Callers, NO_RIGHTS } from '../../src/auth/callers.js';
import { type CallContext, type Duplex, stream } from '../../src/etcd/common/service.js';
import { audited } from '../../src/etcd/guards/audited.js';
import { switched } from '../../src/etcd/guards/switched.js';

test('the audit log has the denial of a stream that is older than the log', () => {
  const entries: AuditEntry[] = [];
  const audit = { isOff: true, record: (entry: AuditEntry) => void entries.push(entry) };
  let deny: (() => void) | undefined;
  const plain = stream(SERVICES['etcdserverpb.Watch'].Watch, (duplex) => {
    deny = () => duplex.end({ code: GRPC_CODES.PERMISSION_DENIED, refusal: 'PermissionDenied', message: 'denied' });
  });
  const callers = new Callers(() => NO_RIGHTS, CALLER_DEFAULTS);
  const [served] = switched([plain], audit, (all) => audited(all, callers, audit, assert.ifError));
  assert.ok(served?.kind === 'stream');
  served.handler(
    { end: () => {} } as unknown as Duplex<unknown, unknown>,
    { metadata: () => undefined } as unknown as CallContext,
  );
  audit.isOff = false;
  deny?.();
  assert.deepEqual(
    entries.map(({ call, outcome }) => [call, outcome]),
    [['Watch', 'denied']],
  );
});
