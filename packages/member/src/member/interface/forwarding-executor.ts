/**
 * The base of the executors that wrap another executor. It forwards only the calls that take no arguments and touch no
 * keys. Every other call of MemberExecutor may need a check, a permission or a wait, so the compiler makes each wrapper
 * write its own.
 */
import type { MemberExecutor } from './api.js';

export abstract class ForwardingExecutor {
  /** Private even at run time, because the wrapped executor lacks the wrapper's checks. */
  readonly #inner: () => MemberExecutor;

  constructor(inner: () => MemberExecutor) {
    this.#inner = inner;
  }

  get canWatch(): boolean {
    return this.#inner().canWatch;
  }

  /** @internal */
  instances(): string[] | undefined {
    return (this.#inner() as Partial<ForwardingExecutor>).instances?.();
  }

  /** @internal */
  awaitsPromotion(): boolean | undefined {
    return (this.#inner() as Partial<ForwardingExecutor>).awaitsPromotion?.();
  }

  /** @internal */
  isRemoved(): boolean | undefined {
    return (this.#inner() as Partial<ForwardingExecutor>).isRemoved?.();
  }

  timeMs(): number {
    return this.#inner().timeMs();
  }

  quota(): ReturnType<MemberExecutor['quota']> {
    return this.#inner().quota();
  }

  hasLeader(): boolean {
    return this.#inner().hasLeader();
  }

  isCurrentLeader(): boolean {
    return this.#inner().isCurrentLeader();
  }

  countRenewal(): void {
    this.#inner().countRenewal();
  }

  isLearner(): boolean {
    return this.#inner().isLearner();
  }
}
