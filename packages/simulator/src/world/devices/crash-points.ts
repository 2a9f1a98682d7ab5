/** Crashes a member in the middle of its work: before a disk operation or a send, or at a trace event. */

import type { TraceEventName, Tracer } from '@quorate/io';
import type { MemoryDisk } from '@quorate/io/virtual';
import { Violation } from '../../checks/violation.js';
import type { Incarnation } from '../incarnation.js';
import type { CrashKind, MemberEnvironment } from '../interfaces.js';
import type { Stream } from '../random.js';
import { GatedDisk } from './gated-disk.js';
import type { FileStall } from './stall.js';

/**
 * Probability of injecting a crash when the member emits a trace event. Trace events are rare and mark error-prone
 * state transitions.
 */
const TRACE_CRASH_CHANCE = 0.03;

export type TraceListener = (name: TraceEventName, data: Readonly<Record<string, unknown>>) => void;

interface CrashingMember {
  readonly name: string;
  readonly disk: MemoryDisk;
  readonly stall: FileStall;
  readonly onTrace: TraceListener | undefined;
  readonly onDisk: ((operation: string, path: string, bytes: number) => CrashKind | undefined) | undefined;
  crash(kind: CrashKind, why: string): void;
  runInProcess(incarnation: Incarnation, run: () => void): void;
}

export class CrashPoints {
  readonly #world: MemberEnvironment;
  readonly #member: CrashingMember;
  readonly #faults: Stream;

  constructor(world: MemberEnvironment, member: CrashingMember, faults: Stream) {
    this.#world = world;
    this.#member = member;
    this.#faults = faults;
  }

  /** Returns the number of operations after which a new process crashes, or undefined for no crash. */
  draw(): number | undefined {
    const { crashPointChance } = this.#world.scenario;
    if (!this.#world.isInjectingFaults || !this.#world.isFaultEnabled('crash-point')) return undefined;
    return 1 + Math.floor((2 * this.#faults.fraction()) / crashPointChance);
  }

  /**
   * Crashes the member if its planned crash is due. Call this before each disk or network operation.
   *
   * Returns true if the process has ended, in which case the caller must skip the operation. `what`, `path` and
   * `suffix` describe the operation in the crash message.
   */
  crashIfDue(incarnation: Incarnation, what: string, path?: string, suffix: string = ''): boolean {
    if (incarnation.hasEnded) return true;
    if (incarnation.operationsLeft === undefined || !this.#world.isInjectingFaults) return false;
    incarnation.operationsLeft -= 1;
    if (incarnation.operationsLeft > 0) return false;
    const where = path === undefined ? what : `${what} ${path}${suffix}`;
    this.#member.crash(this.#world.drawCrashKind(this.#faults), `before ${where}`);
    return true;
  }

  gatedDisk(incarnation: Incarnation): GatedDisk {
    const { log, tamper } = this.#world;
    return new GatedDisk(tamper.disk?.(this.#member.disk, this.#faults) ?? this.#member.disk, {
      begin: (operation, path, bytes) => {
        if (this.crashIfDue(incarnation, operation, path)) return false;
        const kind = this.#member.onDisk?.(operation, path, bytes);
        if (kind !== undefined) {
          this.#member.crash(kind, `before ${operation} ${path}`);
          return false;
        }

        log.record('disk', this.#member.name, bytes, () => `${operation} ${path} ${bytes === 0 ? '' : bytes}`);
        return true;
      },
      complete: (operation, path, done) => {
        if (this.crashIfDue(incarnation, operation, path, ' is answered')) return;
        this.#member.stall.complete(path, () => this.#member.runInProcess(incarnation, done));
      },
    });
  }

  tracer(incarnation: Incarnation): Tracer {
    const { log } = this.#world;
    return {
      event: (name, data) => {
        if (incarnation.hasEnded || incarnation.isSuperseded) return;
        log.record('trace', this.#member.name, name.length, () => `${name} ${JSON.stringify(data)}`);
        // A refused snapshot indicates a bug, because the simulated network never truncates or corrupts frames.
        if (name === 'snapshot-refused') {
          throw new Violation('snapshot transfer', `${this.#member.name}: ${JSON.stringify(data)}`);
        }

        this.#member.onTrace?.(name, data);
        if (incarnation.operationsLeft === undefined || !this.#world.isInjectingFaults) return;
        if (this.#faults.chance(TRACE_CRASH_CHANCE)) {
          this.#member.crash(this.#world.drawCrashKind(this.#faults), `at ${name}`);
        }
      },
    };
  }
}
