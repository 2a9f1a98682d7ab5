/** Adapts open() and openStandalone() from @quorate/replica for use by the server. */
import { createServer } from 'node:net';
import type { JoinResult, Member, OpenOptions } from '@quorate/replica';
import { type OpenMember, traceToLog } from '@quorate/server/running';
import type { ServeModules } from './serve.js';

/** Imports the member implementation on demand, so that commands that do not run a server start quickly. */
export async function loadMemberModules(): Promise<ServeModules> {
  const [{ open, openStandalone }, { optimizeEarly }, { letSmallHeapGrow }] = await Promise.all([
    import('@quorate/replica'),
    import('@quorate/server/runtime/early-optimization'),
    import('@quorate/server/runtime/heap-growth'),
  ]);
  // Keep the next two calls after the imports. They change V8 flags, and after such a change Node.js has to recompile every built-in module
  // that it loads.
  optimizeEarly();
  letSmallHeapGrow();
  return { openMember: openWith(open), openStandalone: (options) => Promise.resolve(openStandalone(options)) };
}

/**
 * Wraps open() to keep a member from creating a cluster without permission.
 *
 * Given an empty data directory and no `join` callback, open() would create a cluster. So a member that may not create one gets a `join`
 * callback that always rejects.
 */
export function openWith(open: (options: OpenOptions) => Promise<Member>): OpenMember {
  return async ({ found, join: given, log, peer, place: _place, ...options }) => {
    const join = given ?? (found || options.cluster !== undefined ? undefined : refuse);
    return await open({
      ...options,
      ...(join && { join }),
      ...(peer.listen !== '' && { peer: { ...peer, listen: await withHost(peer.listen) } }),
      trace: traceToLog(log, options.trace),
    });
  };
}

/** Adds the wildcard host to an address such as `:21001`. Uses `[::]` if this machine has IPv6, otherwise `0.0.0.0`. */
async function withHost(address: string): Promise<string> {
  if (!address.startsWith(':')) return address;
  return `${(await hasIpv6()) ? '[::]' : '0.0.0.0'}${address}`;
}

/** Tries to listen on IPv6's loopback address. Listing the interfaces would need a netlink socket, which the systemd unit forbids. */
function hasIpv6(): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer((socket) => socket.destroy());
    probe.once('error', () => resolve(false));
    probe.listen({ host: '::1', port: 0 }, () => probe.close(() => resolve(true)));
  });
}

function refuse(): Promise<JoinResult> {
  const reason =
    'the data directory is empty, QUORATE_BOOTSTRAP is false and QUORATE_JOIN names nobody: ' +
    'set one of them to bootstrap or to join a cluster, or give --bootstrap or --join';
  return Promise.reject(new Error(reason));
}
