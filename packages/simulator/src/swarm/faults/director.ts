/** Repeats the scenario's fault plan until fault injection ends. */
import type { World } from '../../world/world.js';
import type { Cuts } from './cuts.js';
import type { MembershipFaults } from './membership.js';
import { PLANS } from './plans.js';
import { type FaultPlan, Stage } from './stage.js';

export class Director {
  readonly #world: World;
  readonly #stage: Stage;
  #plan: FaultPlan | undefined;
  performed = 0;

  constructor(world: World, cuts: Cuts, membership: MembershipFaults) {
    this.#world = world;
    this.#stage = new Stage(world, cuts, membership);
  }

  start(): void {
    const { plan } = this.#world.scenario;
    if (plan !== 'none') this.#later(this.#stage.electionMs);
  }

  /** Aborts the running plan and undoes its effects. */
  end(): void {
    this.#plan?.return();
    this.#plan = undefined;
    this.#stage.clear();
  }

  #later(withinMs: number): void {
    const { random } = this.#stage;
    this.#world.schedule.after(random.between(0, withinMs), () => {
      if (this.#world.isStorm) this.#later(this.#go() ? this.#world.scenario.tickMs : this.#stage.electionMs);
    });
  }

  /** Runs the plan until its next wait. Returns false if the plan has ended. */
  #go(): boolean {
    const { plan: name } = this.#world.scenario;
    if (name === 'none') return false;
    this.#plan ??= PLANS[name](this.#stage);
    if (this.#plan.next().done !== true) return true;
    this.#world.log.note('fault', '', `${name} is through`);
    this.performed += 1;
    this.end();
    return false;
  }
}
