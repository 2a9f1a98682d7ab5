/**
 * Records in the data directory that a member gives way to a second cluster. A restarted member would otherwise acknowledge writes, and
 * accept joins, until it has found that cluster again.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { SecondCluster } from '@quorate/replica/core/members/second-cluster';
import type { Log } from './log.js';

const GIVING_WAY_FILE = 'giving-way.json';

export class GivingWay {
  readonly #file: string | undefined;
  readonly #log: Log;
  #to: SecondCluster | undefined;

  /** A member without a data directory keeps the record in memory. */
  constructor(dir: string | undefined, log: Log) {
    this.#file = dir === undefined ? undefined : path.join(dir, GIVING_WAY_FILE);
    this.#log = log;
    this.#to = this.#file === undefined ? undefined : read(this.#file);
  }

  /** The cluster to which the member gives way, if any. */
  get to(): SecondCluster | undefined {
    return this.#to;
  }

  record(to: SecondCluster | undefined): void {
    const isSame = to?.clusterId === this.#to?.clusterId;
    this.#to = to;
    if (isSame || this.#file === undefined) return;
    try {
      if (to === undefined) rmSync(this.#file, { force: true });
      else writeFileSync(this.#file, JSON.stringify({ clusterId: to.clusterId, reason: to.reason }), { flush: true });
    } catch (error) {
      this.#log.warn({ file: this.#file, reason: String(error) }, 'could not record whether this member gives way');
    }
  }
}

/** Returns undefined if the file is missing, or if a crash has cut it off. */
function read(file: string): SecondCluster | undefined {
  try {
    const { clusterId, reason } = JSON.parse(readFileSync(file, 'utf8')) as Readonly<Record<string, unknown>>;
    const isWhole = typeof clusterId === 'number' && typeof reason === 'string';
    return isWhole ? { clusterId, reason, mustYield: true } : undefined;
  } catch {
    return undefined;
  }
}
