/** Assembles all etcd services for one member. */
import type { Audit } from '../auth/audit.js';
import type { Callers } from '../auth/callers.js';
import type { RequestLimits } from '../auth/request-limits.js';
import type { Budget } from '../budget/budget.js';
import { AuthService } from './auth/auth.js';
import { ClusterService } from './cluster/cluster.js';
import type { EtcdOwner } from './common/owner.js';
import type { Served } from './common/service.js';
import { ElectionService } from './concurrency/election.js';
import { LockService } from './concurrency/lock.js';
import { audited } from './guards/audited.js';
import { budgeted } from './guards/budgeted.js';
import { limited } from './guards/limited.js';
import { guarded } from './guards/require-leader.js';
import { ServicesByCaller } from './guards/services-by-caller.js';
import { switched } from './guards/switched.js';
import { KvService } from './kv/kv.js';
import { LeaseService } from './lease/lease.js';
import { MaintenanceService } from './maintenance/maintenance.js';
import { Dispatchers } from './queue/dispatchers.js';
import { QueueService } from './queue/queue.js';
import { WatchService } from './watch/watch.js';

export interface ServicesOptions {
  /** The audit log, or undefined if auditing is disabled. */
  readonly audit?: Audit | undefined;
  readonly budget?: Budget | undefined;
  /** The rate limits, or undefined if there are none. */
  readonly requestLimits?: RequestLimits | undefined;
  /** Receives the exception of a handler that had to wait, which the transport can no longer catch. */
  readonly onFault: (error: unknown) => void;
}

export function etcdServices(
  owner: EtcdOwner,
  callers: Callers,
  { audit, budget, requestLimits, onFault }: ServicesOptions,
): readonly Served[] {
  const dispatchers = new Dispatchers(owner.door);
  const make = (one: EtcdOwner): readonly Served[] => [
    ...budgeted(one, new KvService(one).methods(), budget),
    ...new LeaseService(one).methods(),
    ...new WatchService(one).methods(),
    ...new ClusterService(one).methods(),
    ...new MaintenanceService(one).methods(),
    ...new AuthService(one, callers).methods(),
    ...new LockService(one).methods(),
    ...new ElectionService(one).methods(),
    ...new QueueService(one, dispatchers).methods(),
  ];
  const served = guarded(owner, new ServicesByCaller(owner, callers, make, onFault).methods());
  const recorded =
    audit === undefined ? served : switched(served, audit, (all) => audited(all, callers, audit, onFault));
  return requestLimits === undefined
    ? recorded
    : switched(recorded, requestLimits, (all) => limited(all, requestLimits));
}
