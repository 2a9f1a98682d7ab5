/**
 * Runs one simulation of a user's state machine. Members replicate the machine while clients make calls and faults are
 * injected. After faults stop, the members must recover, serve calls and converge within a time limit. Finally, the
 * user's check verifies the calls.
 *
 * The seed, the scenario and the user's functions fully determine the run.
 */
import { messageOf } from '@quorate/common/message-of';
import { require, Violation } from '../checks/violation.js';
import { failureOf, type RunResult } from '../swarm/run.js';
import { SeededRandom } from '../world/random.js';
import { isEqual, MachineCluster, show } from './group.js';
import type { Call, Machine, MachineUnderTest } from './machine.js';
import { MachineClient } from './machine-client.js';
import { MachineFaultInjector } from './machine-faults.js';
import { drawMachineScenario, type MachineScenario } from './machine-scenario.js';

export interface MachineRunOptions<M extends Machine = Machine> extends MachineUnderTest<M> {
  readonly seed: number;
  /** Overrides for the scenario generated from the seed. */
  readonly change?: Partial<MachineScenario> | undefined;
  /** Number of event log lines to keep. Default 0. */
  readonly linesMax?: number | undefined;
}

export interface MachineRun extends Omit<RunResult, 'scenario' | 'sessions'> {
  readonly scenario: MachineScenario;
}

/** Time limit for recovery after faults stop, in election timeouts. */
const RECOVERY_ELECTIONS = 200;
/** Number of calls that each client must complete after faults stop. */
const COMPLETED_CALLS_MIN = 2;
/** Maximum number of events per run, to catch infinite loops. */
const EVENTS_MAX = 5_000_000;

export function runMachine<M extends Machine>(options: MachineRunOptions<M>): MachineRun {
  const random = new SeededRandom(options.seed);
  return new Run(options, { ...drawMachineScenario(random), ...options.change }, random).result();
}

class Run {
  readonly #options: MachineRunOptions;
  readonly #group: MachineCluster;
  readonly #faultInjector: MachineFaultInjector;
  readonly #clients: readonly MachineClient[];

  constructor(options: MachineRunOptions, scenario: MachineScenario, random: SeededRandom) {
    this.#options = options;
    this.#group = new MachineCluster(scenario, options, random, options.linesMax ?? 0);
    this.#faultInjector = new MachineFaultInjector(this.#group);
    this.#clients = Array.from({ length: scenario.clients }, (_, i) => new MachineClient(this.#group, i + 1));
  }

  result(): MachineRun {
    let failure: RunResult['failure'];
    try {
      for (const client of this.#clients) client.start();
      this.#faultInjector.start();
      this.#runUntil(this.#group.scenario.stormMs, () => false);
      this.#healAndRecover();
      this.#verify();
    } catch (error) {
      failure = failureOf(error);
    }

    const { log, schedule, crashes, calls, scenario } = this.#group;
    const count = (outcome: Call['outcome']): number => calls.filter((call) => call.outcome === outcome).length;
    return {
      seed: this.#options.seed,
      scenario,
      failure,
      hash: log.hash,
      virtualMs: schedule.nowMs,
      events: schedule.executedCount,
      crashes,
      faults: Object.fromEntries(this.#faultInjector.counts),
      operations: { ok: count('ok'), rejected: count('rejected'), unknown: count('unknown') + count('pending') },
      lines: log.lines(),
    };
  }

  #healAndRecover(): void {
    const { log, hosts } = this.#group;
    log.note('check', '', 'the storm is over');
    this.#faultInjector.heal();
    for (const host of hosts) {
      host.resume();
      host.start();
    }

    for (const client of this.#clients) client.completedCalls = 0;
    this.#requireEventually('clients are still not being served', () =>
      this.#clients.every(({ completedCalls: served }) => served >= COMPLETED_CALLS_MIN),
    );

    for (const client of this.#clients) client.stop();
    this.#requireEventually('members have not converged', () => {
      const commit = this.#group.leader?.member.raft.lastIndex;
      return this.#clients.every(({ isIdle }) => isIdle) && hosts.every(({ member }) => member.appliedIndex === commit);
    });
    log.note('check', '', 'all agree');
  }

  #requireEventually(pendingReason: string, condition: () => boolean): void {
    const { schedule, scenario } = this.#group;
    const boundMs = RECOVERY_ELECTIONS * scenario.electionTicks * scenario.tickMs;
    this.#runUntil(schedule.nowMs + boundMs, condition);
    require(condition(), 'liveness', () => `${pendingReason} after ${boundMs.toFixed(0)} ms without faults`);
  }

  #verify(): void {
    const { hosts, calls, log } = this.#group;
    let first: Uint8Array | undefined;
    for (const { name, machine } of hosts) {
      const snapshot = machine.snapshot();
      first ??= snapshot;
      require(isEqual(first, snapshot), 'equal state', () => {
        return `${hosts[0]?.name} has state ${show(first ?? snapshot)}, but ${name} has ${show(snapshot)}`;
      });
    }

    log.note('check', '', show(first ?? new Uint8Array(0)));
    const [host] = hosts;
    if (host === undefined) return;
    try {
      this.#options.check?.(calls, host.machine);
    } catch (error) {
      throw new Violation('check', messageOf(error));
    }
  }

  /** Runs events until the clock reaches `untilMs` or `isDone()` returns true. */
  #runUntil(untilMs: number, isDone: () => boolean): void {
    const { schedule, scenario } = this.#group;
    while (schedule.nowMs < untilMs && !isDone()) {
      const stepEndMs = Math.min(untilMs, schedule.nowMs + scenario.tickMs);
      while (schedule.next(stepEndMs)) {
        require(schedule.executedCount < EVENTS_MAX, 'simulator', () =>
          `the run exceeded the limit of ${EVENTS_MAX} events`);
      }
    }
  }
}
