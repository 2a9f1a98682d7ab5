/**
 * A process that is suspended while it holds a lease, and tries to write after it resumes. Used by
 * lease-terms.slow.test.ts.
 */

import { storeOf } from '@quorate/testkit/common/store-of';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { Client } from '../src/index.js';

const client = new Client({ endpoints: process.argv.slice(2) });
// On a busy machine, a lease of one second may end before its first write.
const signal = await waitUntil(async () => {
  const lease = await storeOf(client).leases.grant(1);
  await storeOf(client).kv.put('holder', 'early', { signal: lease.signal });
  return lease.signal;
});
await new Promise((resolve) => process.send?.('holding', resolve));
// The process suspends itself with SIGSTOP below. This timer fires only after the process resumes, when the lease has
// already expired.
const late = new Promise<string>((resolve) => {
  setTimeout(() => {
    const written = storeOf(client).kv.put('holder', 'late', { signal });
    written.then(
      () => resolve('written'),
      (error: { readonly outcome: string }) => resolve(error.outcome),
    );
  }, 50);
});
process.kill(process.pid, 'SIGSTOP');
process.send?.(await late);
await client.close();
process.disconnect();
