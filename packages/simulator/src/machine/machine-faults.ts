/** Injects temporary faults into the members that replicate a user's state machine. */
import type { Stream } from '../world/random.js';
import type { MachineCluster } from './group.js';
import type { MachineHost } from './host.js';
import { MACHINE_FAULTS, type MachineFault } from './machine-scenario.js';

export class MachineFaultInjector {
  readonly #group: MachineCluster;
  readonly #random: Stream;
  /** One cleanup function per active fault. Calling the function ends the fault. */
  readonly #faultCleanups = new Set<() => void>();
  readonly counts: Map<MachineFault, number> = new Map<MachineFault, number>();

  constructor(group: MachineCluster) {
    this.#group = group;
    this.#random = group.random.stream('storm');
  }

  start(): void {
    const { schedule, scenario } = this.#group;
    schedule.after(this.#random.between(0, 2 * scenario.faultIntervalMs), () => {
      if (!this.#group.isInjectingFaults) return;
      const fault = this.#draw();
      const { upHosts: up } = this.#group;
      if (fault !== undefined && up.length > 0) this.#perform(fault, up);
      this.start();
    });
  }

  /** Ends all active faults and stops injecting new ones. */
  heal(): void {
    this.#group.isInjectingFaults = false;
    for (const end of this.#faultCleanups) end();
  }

  #draw(): MachineFault | undefined {
    const { faults } = this.#group.scenario;
    const total = MACHINE_FAULTS.reduce((sum, name) => sum + (faults[name] ?? 0), 0);
    if (total === 0) return undefined;
    let draw = this.#random.integer(total);
    return MACHINE_FAULTS.find((name) => (draw -= faults[name] ?? 0) < 0);
  }

  #durationMs(): number {
    return this.#random.between(0, 2 * this.#group.scenario.faultDurationMs);
  }

  /** Schedules the end of a fault. `end` is called after a random duration, or earlier if fault injection stops. */
  #scheduleFaultEnd(end: () => void): void {
    const once = (): void => {
      if (this.#faultCleanups.delete(once)) end();
    };
    this.#faultCleanups.add(once);
    this.#group.schedule.after(this.#durationMs(), once);
  }

  #perform(fault: MachineFault, up: readonly MachineHost[]): void {
    const { leader, schedule, log, hosts } = this.#group;
    const victim = leader !== undefined && this.#random.chance(0.5) ? leader : this.#random.pick(up);
    this.counts.set(fault, (this.counts.get(fault) ?? 0) + 1);
    log.note('fault', victim.name, fault);

    switch (fault) {
      case 'crash':
        this.#crash(victim);
        break;
      case 'pause':
        victim.pause();
        this.#scheduleFaultEnd(() => victim.resume());
        break;
      case 'partition': {
        const side = hosts.map(() => this.#random.integer(2));
        this.#cut(hosts.flatMap((a, i) => hosts.filter((_, j) => side[i] !== side[j]).map((b) => linkOf(a, b))));
        break;
      }
      case 'one-way-cut': {
        const other = this.#random.pick(hosts);
        this.#cut([this.#random.chance(0.5) ? linkOf(victim, other) : linkOf(other, victim)]);
        break;
      }
      case 'slow-network':
        this.#slowNetwork();
        break;
      case 'disk-hang':
        victim.hangDisk(schedule.nowMs + this.#durationMs());
        break;
      case 'transfer':
        victim.transfer(this.#random.pick(hosts).member.id);
        break;
    }
  }

  /** Crashes the given member or, one time in ten, all running members. */
  #crash(victim: MachineHost): void {
    const crashed = this.#random.chance(0.1) ? this.#group.upHosts : [victim];
    for (const host of crashed) {
      host.crash();
      this.#scheduleFaultEnd(() => host.start());
    }
  }

  #cut(links: readonly string[]): void {
    const { cutLinks: cuts } = this.#group;
    for (const link of links) cuts.add(link);
    this.#scheduleFaultEnd(() => {
      for (const link of links) cuts.delete(link);
    });
  }

  #slowNetwork(): void {
    const { electionTicks, tickMs } = this.#group.scenario;
    this.#group.extraLatencyMs = this.#random.between(0, electionTicks * tickMs);
    this.#scheduleFaultEnd(() => {
      this.#group.extraLatencyMs = 0;
    });
  }
}

function linkOf(from: MachineHost, to: MachineHost): string {
  return `${from.member.id}>${to.member.id}`;
}
