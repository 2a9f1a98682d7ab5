/** Collects V8 samples from one member's main thread, and measures the CPU time of each thread. Linux only. */

import { readdirSync, readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SystemMember } from '../etcd/systems.js';

/** Path of the profiler module that System.create() preloads into each member's process. */
export const SAMPLER: string = path.join(path.dirname(fileURLToPath(import.meta.url)), 'sampler.js');

export interface Sampled {
  readonly profile: Profiler.Profile;
  readonly mainMicros: number;
  /** CPU time of threads that wrote to the disk. */
  readonly diskMicros: number;
  /** CPU time of all other threads, such as the garbage collector and the compiler. */
  readonly otherMicros: number;
}

interface Thread {
  readonly cpuMicros: number;
  readonly writtenBytes: number;
}

export class Sampling {
  readonly #member: SystemMember;
  readonly #before: ReadonlyMap<number, Thread>;

  private constructor(member: SystemMember, before: ReadonlyMap<number, Thread>) {
    this.#member = member;
    this.#before = before;
  }

  static async begin(member: SystemMember): Promise<Sampling> {
    // List the member's threads before sampling begins, to leave out any threads that the profiler starts.
    const own = threads(member.pid);
    await member.ask('begin');
    return new Sampling(member, new Map([...threads(member.pid)].filter(([id]) => own.has(id))));
  }

  async end(): Promise<Sampled> {
    const { pid } = this.#member;
    const after = threads(pid);
    const profile = (await this.#member.ask('end')) as Profiler.Profile;
    let [mainMicros, diskMicros, otherMicros] = [0, 0, 0];
    for (const [id, was] of this.#before) {
      const is = after.get(id) ?? was;
      const spent = is.cpuMicros - was.cpuMicros;
      if (id === pid) mainMicros += spent;
      else if (is.writtenBytes > was.writtenBytes) diskMicros += spent;
      else otherMicros += spent;
    }
    return { profile, mainMicros, diskMicros, otherMicros };
  }
}

function threads(pid: number): ReadonlyMap<number, Thread> {
  const folder = `/proc/${pid}/task`;
  return new Map(
    readdirSync(folder).map((id) => {
      // The `schedstat` file begins with the CPU time in nanoseconds. The `stat` file is too coarse: it counts
      // hundredths of a second.
      const cpuMicros = Number.parseInt(readFileSync(`${folder}/${id}/schedstat`, 'latin1'), 10) / 1000;
      const [, written = '0'] = /^write_bytes: (\d+)$/m.exec(readFileSync(`${folder}/${id}/io`, 'latin1')) ?? [];
      return [Number(id), { cpuMicros, writtenBytes: Number(written) }];
    }),
  );
}
