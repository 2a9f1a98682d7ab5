/** Repeats the scenario's fault plan until fault injection ends. */
import type { World } from '../../world/world.js';
import type { CutLinks } from './cuts.js';
import type { MembershipFaults } from './membership.js';
import { type FaultPlan, PlanContext } from './plan-context.js';
import { PLANS } from './plans.js';

export class PlanRunner {
  readonly #world: World;
  readonly #context: PlanContext;
  #plan: FaultPlan | undefined;
  completedRuns = 0;

  constructor(world: World, cuts: CutLinks, membership: MembershipFaults) {
    this.#world = world;
    this.#context = new PlanContext(world, cuts, membership);
  }

  start(): void {
    const { plan } = this.#world.scenario;
    if (plan !== 'none') this.#scheduleStep(this.#context.electionMs);
  }

  /** Aborts the running plan and undoes its effects. */
  end(): void {
    this.#plan?.return();
    this.#plan = undefined;
    this.#context.clear();
  }

  #scheduleStep(withinMs: number): void {
    const { random } = this.#context;
    this.#world.schedule.after(random.between(0, withinMs), () => {
      if (this.#world.isInjectingFaults) {
        this.#scheduleStep(this.#step() ? this.#world.scenario.tickMs : this.#context.electionMs);
      }
    });
  }

  /** Runs the plan until its next wait. Returns false if the plan has ended. */
  #step(): boolean {
    const { plan: name } = this.#world.scenario;
    if (name === 'none') return false;
    this.#plan ??= PLANS[name](this.#context);
    if (this.#plan.next().done !== true) return true;
    this.#world.log.note('fault', '', `${name} is through`);
    this.completedRuns += 1;
    this.end();
    return false;
  }
}
