/**
 * A client of the user's state machine. It sends the workload's commands to the leader, one at a time, and records the
 * responses.
 */
import type { Stream } from '../world/random.js';
import { type MachineCluster, show } from './group.js';
import type { MachineHost, ProposalResult } from './host.js';
import type { Call, Caller } from './machine.js';

/** Delay in ticks before a refused call is retried. The client stops retrying when the call times out. */
const RETRY_TICKS = 2;

export class MachineClient {
  readonly #group: MachineCluster;
  readonly #random: Stream;
  readonly #caller: Caller & { readonly calls: Call[] };
  #host: MachineHost;
  #stopped = false;
  isIdle = true;
  /** Number of successful calls. */
  completedCalls = 0;

  constructor(group: MachineCluster, number: number) {
    this.#group = group;
    this.#random = group.random.stream(`client ${number}`);
    this.#caller = { number, random: group.random.stream(`workload ${number}`), calls: [] };
    this.#host = this.#random.pick(group.hosts);
  }

  start(): void {
    this.#thinkThen(() => this.#next());
  }

  stop(): void {
    this.#stopped = true;
  }

  #thinkThen(run: () => void): void {
    this.#group.schedule.after(this.#random.between(0, 2 * this.#group.scenario.thinkMs), run);
  }

  #next(): void {
    if (this.#stopped) return;

    const { schedule, scenario, calls, underTest } = this.#group;
    const call: Call = {
      client: this.#caller.number,
      command: underTest.workload(this.#caller).slice(),
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      response: undefined,
    };
    // Empty commands are reserved for the no-op entry that begins a leader's term.
    if (call.command.length === 0) throw new RangeError('the workload returned an empty command');

    calls.push(call);
    this.isIdle = false;
    const attempt = { isOver: false, isInFlight: false };
    schedule.after(scenario.clientTimeoutMs, () => this.#end(call, attempt, undefined));
    this.#sendRequest(call, attempt);
  }

  #sendRequest(call: Call, attempt: Attempt): void {
    const { tickMs } = this.#group.scenario;
    const again = (): void =>
      this.#group.schedule.after(RETRY_TICKS * tickMs, () => {
        if (!attempt.isOver) this.#sendRequest(call, attempt);
      });

    const host = this.#host;
    attempt.isInFlight = true;
    this.#networkHop(() => {
      const isReachable = host.propose(call.command, (result) => {
        this.#networkHop(() => {
          if (attempt.isOver) return;
          attempt.isInFlight = false;
          if (result.kind === 'response') {
            this.#end(call, attempt, result);
            return;
          }
          this.#host = this.#group.hosts[result.leader - 1] ?? this.#random.pick(this.#group.hosts);
          again();
        });
      });

      if (isReachable || attempt.isOver) return;
      attempt.isInFlight = false;
      this.#host = this.#random.pick(this.#group.hosts);
      again();
    });
  }

  /**
   * Simulates one network hop between client and member: calls `arrive` after a delay, unless the message is dropped.
   */
  #networkHop(arrive: () => void): void {
    const { schedule, scenario, isInjectingFaults } = this.#group;
    if (isInjectingFaults && this.#random.chance(scenario.dropChance)) return;
    schedule.after(this.#group.latencyMs(this.#random), arrive);
  }

  /** Records the call's outcome. A call that times out in flight may still be executed, so its outcome is unknown. */
  #end(call: Call, attempt: Attempt, result: Extract<ProposalResult, { kind: 'response' }> | undefined): void {
    if (attempt.isOver) return;
    attempt.isOver = true;
    const { schedule, log, hosts } = this.#group;
    call.endedMs = schedule.nowMs;
    call.outcome = result !== undefined ? 'ok' : attempt.isInFlight ? 'unknown' : 'rejected';
    call.response = result?.response;
    if (result === undefined) this.#host = this.#random.pick(hosts);
    else this.completedCalls += 1;
    const summary = result === undefined ? call.outcome : show(result.response);
    log.note('client', `c${call.client}`, `${call.invokedMs.toFixed(3)} ${show(call.command)}: ${summary}`);
    this.#caller.calls.push(call);
    this.isIdle = true;
    this.#thinkThen(() => this.#next());
  }
}

interface Attempt {
  isOver: boolean;
  /** True while the request is in flight: sent, but without a response or refusal yet. */
  isInFlight: boolean;
}
