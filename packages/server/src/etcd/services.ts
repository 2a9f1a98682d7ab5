/** Assembles all etcd services for one member. */
import type { Audit } from '../auth/audit.js';
import type { Callers } from '../auth/callers.js';
import type { RequestLimits } from '../auth/request-limits.js';
import { audited } from './audited.js';
import { AuthService } from './auth.js';
import { ClusterService } from './cluster.js';
import { ElectionService } from './election.js';
import { guarded } from './guard.js';
import { KvService } from './kv.js';
import { LeaseService } from './lease.js';
import { limited } from './limited.js';
import { LockService } from './lock.js';
import { MaintenanceService } from './maintenance.js';
import type { EtcdOwner } from './owner.js';
import type { Served } from './service.js';
import { ServicesByCaller } from './services-by-caller.js';
import { WatchService } from './watch.js';

export interface ServicesOptions {
  /** The audit log, or undefined if auditing is disabled. */
  readonly audit?: Audit | undefined;
  /** The rate limits, or undefined if there are none. */
  readonly requestLimits?: RequestLimits | undefined;
}

export function etcdServices(
  owner: EtcdOwner,
  callers: Callers,
  { audit, requestLimits }: ServicesOptions = {},
): readonly Served[] {
  const make = (one: EtcdOwner): readonly Served[] => [
    ...new KvService(one).methods(),
    ...new LeaseService(one).methods(),
    ...new WatchService(one).methods(),
    ...new ClusterService(one).methods(),
    ...new MaintenanceService(one).methods(),
    ...new AuthService(one, callers).methods(),
    ...new LockService(one).methods(),
    ...new ElectionService(one).methods(),
  ];
  const served = guarded(owner, new ServicesByCaller(owner, callers, make).methods());
  const recorded = audit === undefined ? served : audited(served, callers, audit);
  return requestLimits === undefined ? recorded : limited(recorded, requestLimits);
}
