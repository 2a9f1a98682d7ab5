/** The Member wrapper returned to applications, which validates their arguments. */
import type { BareMember, Cluster, MemberDoor } from '../interface/api.js';
import type { MemberMetrics } from '../interface/metrics.js';
import { CheckedCluster } from './cluster.js';
import { CheckedDoor } from './door.js';
import { checks } from './kinds.js';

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
  readonly door: MemberDoor;
  readonly stopped: Promise<Error | undefined>;
  readonly #member: BareMember;

  /** `owner` is the door through which the member's own process calls, with every permission. */
  constructor(member: BareMember, owner: MemberDoor) {
    this.#member = member;
    this.cluster = new CheckedCluster(member.cluster);
    this.door = new CheckedDoor(owner, member.door);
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
