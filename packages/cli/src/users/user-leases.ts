/** `quorate user leases` and `revoke-leases`: root finds the user who holds too many leases, and ends them. */

import { type Client, StoreError } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { SERVICES } from '@quorate/proto';
import { printable } from '@quorate/server/common';
import { type CliIo, print, table } from '../common/io.js';
import { withClient } from '../connection/client.js';
import type { ClientFlags } from '../connection/client-command.js';

/** Number of leases that are revoked concurrently. */
const REVOCATIONS_MAX = 64;

async function leasesByUser(client: Client): Promise<ReadonlyMap<string, readonly bigint[]>> {
  const { leases } = await client.call(SERVICES['etcdserverpb.Lease'].LeaseLeases, { users: true });
  const byUser = new Map<string, bigint[]>();
  for (const { ID, user } of leases) {
    if (user === '') continue;
    const ids = byUser.get(user) ?? [];
    ids.push(ID);
    byUser.set(user, ids);
  }
  return byUser;
}

export async function showLeases(io: CliIo, name: string | undefined, options: ClientFlags): Promise<void> {
  const byUser = await withClient(io, options, leasesByUser);
  if (name !== undefined) {
    const leases = (byUser.get(name) ?? []).map(String);
    print(io, options, { user: name, leases }, leases.map((id) => `${id}\n`).join(''));
    return;
  }
  const users = [...byUser]
    .map(([user, ids]) => ({ user, leases: ids.length }))
    .toSorted((a, b) => b.leases - a.leases);
  const rows = users.map(({ user, leases }) => [user, String(leases)]);
  print(io, options, { users }, table([['USER', 'LEASES'], ...rows]));
}

export async function revokeLeases(io: CliIo, name: string, options: ClientFlags): Promise<void> {
  let revoked = 0;
  await withClient(io, options, async (client) => {
    const ids = ((await leasesByUser(client)).get(name) ?? []).values();
    const revokeNext = async (): Promise<void> => {
      for (const id of ids) {
        try {
          await client.call(SERVICES['etcdserverpb.Lease'].LeaseRevoke, { ID: id });
          revoked += 1;
        } catch (error) {
          // The lease may have ended since it was listed.
          if (!(error instanceof StoreError) || error.etcdName !== 'LeaseNotFound') throw error;
        }
      }
    };

    await Promise.all(Array.from({ length: REVOCATIONS_MAX }, revokeNext));
  });

  print(io, options, { user: name, revoked }, `revoked ${pluralize(revoked, 'lease')} of ${printable(name)}\n`);
}
