/**
 * The base of the doors that wrap another door. It forwards only the calls that take no arguments and touch no keys.
 * Every other call of MemberDoor may need a check, a permission or a wait, so the compiler makes each wrapper write its
 * own.
 */
import type { MemberDoor } from './api.js';

export abstract class ForwardingDoor {
  /** Private even at run time, because the wrapped door lacks the wrapper's checks. */
  readonly #inner: () => MemberDoor;

  constructor(inner: () => MemberDoor) {
    this.#inner = inner;
  }

  get canWatch(): boolean {
    return this.#inner().canWatch;
  }

  /** @internal */
  instances(): string[] | undefined {
    return (this.#inner() as Partial<ForwardingDoor>).instances?.();
  }

  /** @internal */
  awaitsPromotion(): boolean | undefined {
    return (this.#inner() as Partial<ForwardingDoor>).awaitsPromotion?.();
  }

  /** @internal */
  isRemoved(): boolean | undefined {
    return (this.#inner() as Partial<ForwardingDoor>).isRemoved?.();
  }

  timeMs(): number {
    return this.#inner().timeMs();
  }

  quota(): ReturnType<MemberDoor['quota']> {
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
