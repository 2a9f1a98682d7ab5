/** The Member wrapper returned to applications, which validates their arguments. */

import { checks } from '@quorate/store/arguments';
import type { BareMember, Cluster, MemberExecutor } from '../interface/api.js';
import type { MemberMetrics } from '../interface/metrics.js';
import { CheckedCluster } from './cluster.js';

export interface CloseOptions {
  readonly timeoutMs?: number | undefined;
}

export const closeOptions: (given?: CloseOptions) => CloseOptions = checks.optionalRecord<CloseOptions>({
  timeoutMs: checks.optional(
    checks.kind('a non-negative number of milliseconds', (value) => typeof value === 'number' && value >= 0),
  ),
});

export class ValidatingMember implements BareMember {
  readonly cluster: Cluster;
  readonly executor: MemberExecutor;
  readonly stopped: Promise<Error | undefined>;
  readonly #member: BareMember;

  constructor(member: BareMember) {
    this.#member = member;
    this.cluster = new CheckedCluster(member.cluster);
    this.executor = member.executor;
    this.stopped = member.stopped;
  }

  metrics(): MemberMetrics {
    return this.#member.metrics();
  }

  async ready(): Promise<void> {
    await this.#member.ready();
  }

  async close(options?: CloseOptions): Promise<void> {
    await this.#member.close(closeOptions(options));
  }
}
