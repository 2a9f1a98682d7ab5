/**
 * Keeps a program's member object usable across a repair. When the member behind it halts because it differs from the
 * majority, this object opens the data directory again, which repairs it (repair/repair.ts), and switches to the new
 * member.
 */

import { StoreError } from '@quorate/api';
import { CheckedCluster } from '../arguments/cluster.js';
import { ValidatingMember } from '../arguments/member.js';
import { memberSettings, type OpenOptions } from '../arguments/options.js';
import { deferredErrorHandler } from '../executor.js';
import { type BareMember, type Cluster } from '../interface/api.js';
import type { MemberMetrics } from '../interface/metrics.js';
import { open } from '../member.js';
import { servedExecutor } from '../privileged-executor.js';
import { ReopeningExecutor } from './reopening-executor.js';

/** Like open(), but the result outlasts the member's repairs. */
export async function openReopeningMember(options: OpenOptions): Promise<BareMember> {
  const { peer, repair, stopsForRepair, requestTimeoutMs, onFault } = memberSettings(options);
  const first = await open(options);
  if (peer === undefined || !repair || stopsForRepair) return first;
  const executor = new ReopeningExecutor(servedExecutor(first.executor), {
    requestTimeoutMs,
    faulted: deferredErrorHandler(onFault),
  });
  const member = new ReopeningMember(first, executor, (signal) => open({ ...options, signal }));
  return new ValidatingMember(member);
}

class ReopeningMember implements BareMember {
  readonly cluster: Cluster;
  readonly executor: ReopeningExecutor;
  readonly stopped: Promise<Error | undefined>;
  readonly #reopen: (signal: AbortSignal) => Promise<BareMember>;
  readonly #closing = new AbortController();
  #member: BareMember;
  /** Resolves once the present member has stopped: with true if another has taken its place. */
  #replaced: Promise<boolean> = Promise.resolve(false);
  #error: Error | undefined;

  constructor(first: BareMember, executor: ReopeningExecutor, reopen: (signal: AbortSignal) => Promise<BareMember>) {
    this.#member = first;
    this.#reopen = reopen;
    this.executor = executor;
    this.cluster = forwardingProxy(() => CheckedCluster.direct(this.#member.cluster));
    this.stopped = this.#run();
  }

  metrics(): MemberMetrics {
    return this.#member.metrics();
  }

  async ready(): Promise<void> {
    for (;;) {
      const replaced = this.#replaced;
      try {
        await this.#member.ready();
        return;
      } catch (error) {
        if (servedExecutor(this.#member.executor).awaitsRepair !== true && replaced === this.#replaced) throw error;
        if (!(await replaced)) throw this.#error ?? error;
      }
    }
  }

  async close(options?: { readonly timeoutMs?: number }): Promise<void> {
    this.#closing.abort(new StoreError('stopped', 'rejected', 'this member was closed'));
    await this.#member.close(options);
    await this.stopped;
  }

  async #run(): Promise<Error | undefined> {
    do this.#replaced = this.#replace();
    while (await this.#replaced);
    this.executor.stop(this.#error);
    return this.#error;
  }

  async #replace(): Promise<boolean> {
    const { signal } = this.#closing;
    this.#error = await this.#member.stopped;
    if (servedExecutor(this.#member.executor).awaitsRepair !== true) return false;

    try {
      signal.throwIfAborted();
      this.#member = await this.#reopen(signal);
    } catch (error) {
      this.#error = signal.aborted ? undefined : (error as Error);
      return false;
    }

    this.executor.switchTo(servedExecutor(this.#member.executor));
    if (signal.aborted) void this.#member.close();
    // The next call of this method handles a member that stops before it is ready.
    this.#member.ready().then(
      () => this.executor.resume(),
      () => {},
    );
    return true;
  }
}

/** Returns an object whose properties are those of `present()` at the time of each use. */
function forwardingProxy<Target extends object>(present: () => Target): Target {
  return new Proxy({} as Target, {
    has: (_, name) => name in present(),
    get: (_, name) => {
      const target = present();
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}
