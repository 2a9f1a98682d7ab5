/** Wraps the functions of @quorate/replica that open a member, for use by the server. */
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import type { JoinResult, Member, OpenOptions } from '@quorate/replica';
import type { OpenMember } from '../run/serve.js';
import { traceToLog } from '../run/trace-log.js';
import { optimizeEarly } from '../runtime/early-optimization.js';
import type { ServeModules } from './serve.js';

/** Imports the member implementation on demand, so that commands that do not run a server start quickly. */
export async function loadMemberModules(): Promise<ServeModules> {
  const [{ open, openStandalone }, { letSmallHeapGrow }] = await Promise.all([
    import('@quorate/replica'),
    import('../runtime/heap-growth.js'),
  ]);
  // The next two calls change V8's process-wide flags, so they must come after the imports. Once a flag has changed, Node.js has to
  // recompile every built-in module that it loads.
  optimizeEarly();
  letSmallHeapGrow();
  return { openMember: openWith(open), openStandalone: (options) => Promise.resolve(openStandalone(options)) };
}

/**
 * Wraps open() so that it creates a cluster only when this member is allowed to. By default, open() creates a cluster if the data folder is
 * empty and there is no `join` callback. To prevent that, the wrapper supplies a `join` callback that always rejects.
 */
export function openWith(open: (options: OpenOptions) => Promise<Member>): OpenMember {
  return ({ found, join: given, log, peer, place: _place, ...options }) => {
    const join = given ?? (found || options.cluster !== undefined ? undefined : refuse);
    return open({
      ...options,
      ...(join && { join }),
      peer: { ...peer, listen: withHost(peer.listen) },
      trace: traceToLog(log),
    });
  };
}

/** Adds the wildcard host to an address such as `:21001`. Uses `[::]` if this machine has IPv6, otherwise `0.0.0.0`. */
function withHost(address: string): string {
  if (!address.startsWith(':')) return address;
  const hasIpv6 = Object.values(networkInterfaces()).some((addresses) => addresses?.some(isIpv6));
  return `${hasIpv6 ? '[::]' : '0.0.0.0'}${address}`;
}

function isIpv6({ family }: NetworkInterfaceInfo): boolean {
  return family === 'IPv6';
}

function refuse(): Promise<JoinResult> {
  const reason =
    'the data folder is empty, SERVICE_RAFT_LEADER is false and SERVICE_RAFT_JOIN_ADDR names nobody: ' +
    'set one of them to found or to join a cluster';
  return Promise.reject(new Error(reason));
}
