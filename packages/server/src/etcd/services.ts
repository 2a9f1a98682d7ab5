/** Assembles all etcd services for one member. */

import type { ServerGuards } from '../auth/admit.js';
import type { Callers } from '../auth/callers.js';
import type { Budget } from '../budget/budget.js';
import { AuthService } from './auth/auth.js';
import { ClusterService } from './cluster/cluster.js';
import type { EtcdDependencies } from './common/dependencies.js';
import type { ServedMethod } from './common/service.js';
import { ElectionService } from './concurrency/election.js';
import { LockService } from './concurrency/lock.js';
import { ServicesByCaller } from './guards/services-by-caller.js';
import { withSmallReadCheck } from './guards/small-reads.js';
import { KvService } from './kv/kv.js';
import { LeaseService } from './lease/lease.js';
import { MaintenanceService } from './maintenance/maintenance.js';
import { Dispatchers } from './queue/dispatchers.js';
import { QueueService } from './queue/queue.js';
import { WatchService } from './watch/watch.js';

export interface ServicesOptions extends ServerGuards {
  readonly budget?: Budget | undefined;
  /** Receives exceptions from handlers that ran asynchronously, which the transport cannot catch. */
  readonly onFault: (error: unknown) => void;
}

export function etcdServices(
  deps: EtcdDependencies,
  callers: Callers,
  options: ServicesOptions,
): readonly ServedMethod[] {
  const dispatchers = new Dispatchers(deps.executor);
  const make = (one: EtcdDependencies): readonly ServedMethod[] => [
    ...withSmallReadCheck(one, new KvService(one).methods(), options.budget),
    ...new LeaseService(one).methods(),
    ...new WatchService(one).methods(),
    ...new ClusterService(one).methods(),
    ...new MaintenanceService(one).methods(),
    ...new AuthService(one, callers).methods(),
    ...new LockService(one).methods(),
    ...new ElectionService(one).methods(),
    ...new QueueService(one, dispatchers).methods(),
  ];
  return new ServicesByCaller(deps, callers, make, options).methods();
}
