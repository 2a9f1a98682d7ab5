/** Injects the scenario's random, temporary faults and runs its fault plan. */
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import { FAULT_NAMES, type FaultName } from '../../world/scenario.js';
import type { World } from '../../world/world.js';
import { type CutLink, CutLinks, linkOf, linksBetween } from './cuts.js';
import { hintLeaderExit } from './failure-hints.js';
import { MEMBERS_MAX, MembershipFaults } from './membership.js';
import { PlanRunner } from './plan-runner.js';

/** Probability that a partition isolates the leader. Deposed leaders are a likely source of bugs. */
const ISOLATE_LEADER_CHANCE = 0.5;

type MembershipFault = Extract<
  FaultName,
  'add' | 'bit-rot' | 'joint' | 'lost-log' | 'lost-segment' | 'promote' | 'readdress' | 'remove' | 'transfer' | 'wipe'
>;

export class Nemesis {
  readonly #world: World;
  readonly #random: Stream;
  readonly #cuts: CutLinks;
  readonly #planRunner: PlanRunner;
  readonly #membership: MembershipFaults;
  /** One cleanup function per active fault. Calling the function ends the fault. */
  readonly #faultCleanups = new Set<() => void>();
  /** The only members that are restarted after healOnly(). */
  #healed: readonly SimulatedMember[] | undefined;
  readonly #counts = new Map<FaultName, number>();

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.stream('nemesis');
    this.#cuts = new CutLinks(world);
    this.#membership = new MembershipFaults(world, this.#random);
    this.#planRunner = new PlanRunner(world, this.#cuts, this.#membership);
    world.onGone = (member, id) => hintLeaderExit(world, member, id);
  }

  /** Number of faults by kind. */
  get counts(): Readonly<Record<string, number>> {
    const { plan } = this.#world.scenario;
    return {
      ...Object.fromEntries(this.#counts),
      ...(plan === 'none' ? {} : { [plan]: this.#planRunner.completedRuns }),
    };
  }

  start(): void {
    this.#planRunner.start();
    this.#scheduleFault();
  }

  /** Ends all active faults and stops injecting new ones. */
  heal(): void {
    this.#planRunner.end();
    for (const end of this.#faultCleanups) end();
    this.#cuts.clear();
    for (const member of this.#world.members) revive(member);
    this.#membership.finishChanges();
  }

  /** Ends the faults of these members and of the links between them. All other faults become permanent. */
  healOnly(members: readonly SimulatedMember[]): void {
    this.#healed = members;
    this.#faultCleanups.clear();
    this.#cuts.remove(linksBetween(members, members));
    for (const member of members) revive(member);
  }

  #scheduleFault(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, 2 * scenario.faultIntervalMs), () => {
      if (!this.#world.isInjectingFaults) return;
      const fault = this.#drawFault();
      if (fault !== undefined) this.#perform(fault);
      this.#scheduleFault();
    });
  }

  #drawFault(): FaultName | undefined {
    const { faults } = this.#world.scenario;
    let total = 0;
    for (const name of FAULT_NAMES) total += faults[name] ?? 0;
    if (total === 0) return undefined;
    let draw = this.#random.integer(total);
    for (const name of FAULT_NAMES) {
      draw -= faults[name] ?? 0;
      if (draw < 0) return name;
    }
    return undefined;
  }

  #durationMs(): number {
    return this.#random.between(0, 2 * this.#world.scenario.faultDurationMs);
  }

  /** Schedules the end of a fault. The fault ends after a random duration, or earlier if fault injection stops. */
  #scheduleFaultEnd(end: () => void): void {
    const once = (): void => {
      if (this.#faultCleanups.delete(once)) end();
    };
    this.#faultCleanups.add(once);
    this.#world.schedule.after(this.#durationMs(), once);
  }

  #perform(fault: FaultName): void {
    const running = this.#world.members.filter((member) => member.isRunning);
    const up = this.#world.upMembers;
    if (running.length === 0 || up.length === 0) return;

    const victim = this.#preferLeader(up);
    this.#counts.set(fault, (this.#counts.get(fault) ?? 0) + 1);
    this.#world.log.note('fault', victim.name, fault);

    switch (fault) {
      case 'crash':
        this.#crash(running);
        break;
      case 'crash-point':
        // The fault `crash-point` needs no action here. Each member picks a random operation to crash at when it
        // starts.
        break;
      case 'pause':
        victim.pause();
        this.#scheduleFaultEnd(() => victim.resume());
        break;
      case 'partition':
        this.#partition();
        break;
      case 'one-way-cut':
        this.#cut(victim, this.#random.pick(up), this.#random.chance(0.5));
        break;
      case 'flap':
        this.#flap(victim, this.#random.pick(up), 1 + this.#random.integer(6));
        break;
      case 'slow-network':
        this.#slowNetwork();
        break;
      case 'late-frames':
        this.#replayLater(victim);
        break;
      case 'campaign':
        victim.campaign();
        break;
      case 'stop':
        victim.stop();
        break;
      case 'disk-hang':
      case 'disk-error':
      case 'disk-full':
        this.#performOnDisk(fault, victim);
        break;
      case 'add':
      case 'bit-rot':
      case 'joint':
      case 'lost-log':
      case 'lost-segment':
      case 'promote':
      case 'readdress':
      case 'remove':
      case 'transfer':
      case 'wipe':
        this.#performOnMembers(fault, victim, this.#random.pick(running));
    }
  }

  #performOnDisk(fault: 'disk-hang' | 'disk-error' | 'disk-full', victim: SimulatedMember): void {
    switch (fault) {
      case 'disk-hang':
        this.#hang(victim);
        break;
      case 'disk-error':
        victim.disk.failNext(this.#random.pick(['sync', 'write', 'create', 'sync directory']), 'io');
        break;
      case 'disk-full':
        victim.disk.limitTo(victim.disk.usedBytes + this.#random.integer(64 * 1024));
        this.#scheduleFaultEnd(() => victim.disk.limitTo(Number.POSITIVE_INFINITY));
        break;
    }
  }

  #performOnMembers(fault: MembershipFault, victim: SimulatedMember, member: SimulatedMember): void {
    switch (fault) {
      case 'wipe':
        this.#membership.wipe(member);
        break;
      case 'lost-log':
      case 'lost-segment':
      case 'bit-rot':
        this.#membership.damage(member, fault);
        break;
      case 'remove':
        this.#membership.remove(member);
        break;
      case 'joint':
        this.#membership.reconfigure();
        break;
      case 'promote':
        this.#membership.promote(victim);
        break;
      case 'readdress':
        // Skip a member whose address comes from the initial member list, because only an operator can change such an
        // address.
        if (!this.#world.bootstrap.isInitialMember(member)) member.changeAddress();
        break;
      case 'add':
        if (this.#world.members.length < MEMBERS_MAX) this.#world.addMember().start();
        break;
      case 'transfer':
        this.#membership.transfer(victim);
        break;
    }
  }

  #preferLeader(up: readonly SimulatedMember[]): SimulatedMember {
    const { leader } = this.#world;
    return leader?.isUp === true && this.#random.chance(0.5) ? leader : this.#random.pick(up);
  }

  /** Crashes one member or several at once. restartLater() starts them again. */
  #crash(running: readonly SimulatedMember[]): void {
    const count = this.#random.chance(0.2) ? 1 + this.#random.integer(running.length) : 1;
    const left = [...running];
    const kind = this.#world.drawCrashKind(this.#random);
    for (let i = 0; i < count; i += 1) {
      const [victim] = left.splice(this.#random.integer(left.length), 1);
      victim?.crash(kind, 'crash');
    }
  }

  /** Schedules the restart of a member whose process has ended. */
  restartLater(member: SimulatedMember): void {
    if (this.#healed?.includes(member) === false) return;
    if (!this.#world.isInjectingFaults) {
      this.#world.schedule.after(1, () => {
        replaceIfRefused(member);
        member.start();
      });
      return;
    }

    // A removed member may return with an empty disk, as a new member with the old name.
    const isBack = member.removed && this.#random.chance(0.5);
    this.#scheduleFaultEnd(() => {
      member.disk.limitTo(Number.POSITIVE_INFINITY);
      if (isBack) member.wipe();
      replaceIfRefused(member);
      member.start();
    });
  }

  // ---- network ---------------------------------------------------------------------------------------------------

  #partition(): void {
    const isolated = this.#random.chance(ISOLATE_LEADER_CHANCE) ? this.#world.leader : undefined;
    const sides = this.#world.members.map((member) => ({
      member,
      side: isolated === undefined ? this.#random.integer(2) : Number(member === isolated),
    }));
    const added: CutLink[] = [];
    for (const a of sides) {
      for (const b of sides) {
        if (a.side !== b.side) added.push(linkOf(a.member, b.member));
      }
    }
    this.#cuts.add(added);
    this.#scheduleFaultEnd(() => this.#cuts.remove(added));
  }

  #cut(from: SimulatedMember, to: SimulatedMember, isReversed: boolean): void {
    const cut = [isReversed ? linkOf(to, from) : linkOf(from, to)];
    this.#cuts.add(cut);
    this.#scheduleFaultEnd(() => this.#cuts.remove(cut));
  }

  /** Cuts and restores a connection several times. */
  #flap(from: SimulatedMember, to: SimulatedMember, times: number): void {
    const cuts = [linkOf(from, to), linkOf(to, from)];
    this.#cuts.add(cuts);
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, scenario.electionTicks * scenario.tickMs), () => {
      this.#cuts.remove(cuts);
      if (times <= 1 || !this.#world.isInjectingFaults) return;
      schedule.after(this.#random.between(0, 10 * scenario.tickMs), () => {
        if (this.#world.isInjectingFaults) this.#flap(from, to, times - 1);
      });
    });
  }

  #slowNetwork(): void {
    const { network, scenario } = this.#world;
    const electionMs = scenario.electionTicks * scenario.tickMs;
    network.setLatency(scenario.latencyMinMs, scenario.latencyMaxMs + this.#random.between(0, electionMs));
    this.#scheduleFaultEnd(() => network.setLatency(scenario.latencyMinMs, scenario.latencyMaxMs));
  }

  /** Records the frames that the given member receives, and replays them much later. */
  #replayLater(victim: SimulatedMember): void {
    const { inbox } = victim;
    inbox?.startRecording();
    this.#scheduleFaultEnd(() => {
      if (inbox === victim.inbox && this.#world.isInjectingFaults) inbox?.replay();
    });
  }

  // ---- disk ------------------------------------------------------------------------------------------------------

  #hang(victim: SimulatedMember): void {
    const { disk } = victim;
    disk.hang();
    this.#scheduleFaultEnd(() => disk.resume());
  }
}

function revive(member: SimulatedMember): void {
  member.resume();
  member.disk.resume();
  member.disk.limitTo(Number.POSITIVE_INFINITY);
  replaceIfRefused(member);
  member.start();
}

/** Wipes the disk of a member that has rejected its data directory, as an operator would. */
function replaceIfRefused(member: SimulatedMember): void {
  if (member.needsNewDisk) member.wipe();
}
