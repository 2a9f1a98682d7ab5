/**
 * Records in the data directory that a member refuses clients because of a second cluster (split brain). A restarted
 * member would otherwise acknowledge writes, and accept joins, until it has found that cluster again.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ANY_CLUSTER, type SecondCluster } from '@quorate/replica';
import type { Log } from './log.js';
import { syncDirectory } from './sync-directory.js';

const MARKER_FILE = 'giving-way.json';
const UNKNOWN_CLUSTER: SecondCluster = {
  clusterId: ANY_CLUSTER,
  reason: `this member refused clients because of a second cluster before its restart, and ${MARKER_FILE} cannot be read`,
  mustYield: true,
};

export class SplitBrainMarker {
  readonly #file: string | undefined;
  readonly #log: Log;
  #otherCluster: SecondCluster | undefined;
  /** True while the file lags behind, because the last change could not be written. */
  #isUnsaved = false;

  /** A member without a data directory keeps the record in memory. */
  constructor(dir: string | undefined, log: Log) {
    this.#file = dir === undefined ? undefined : path.join(dir, MARKER_FILE);
    this.#log = log;
    this.#otherCluster = this.#file === undefined ? undefined : read(this.#file);
  }

  /** The other cluster because of which the member refuses clients, if any. */
  get otherCluster(): SecondCluster | undefined {
    return this.#otherCluster;
  }

  /** Stores or clears the marker. Every split-brain check calls this method, so a failed write is retried. */
  record(otherCluster: SecondCluster | undefined): void {
    const isSaved = otherCluster?.clusterId === this.#otherCluster?.clusterId && !this.#isUnsaved;
    this.#otherCluster = otherCluster;
    if (isSaved || this.#file === undefined) return;

    try {
      if (otherCluster === undefined) rmSync(this.#file, { force: true });
      else write(this.#file, otherCluster);
      this.#isUnsaved = false;
    } catch (error) {
      const fields = { file: this.#file, reason: String(error) };
      if (!this.#isUnsaved) {
        this.#log.warn(fields, 'could not record whether this member refuses clients because of a second cluster');
      }
      this.#isUnsaved = true;
    }
  }
}

function write(file: string, { clusterId, reason }: SecondCluster): void {
  writeFileSync(`${file}.tmp`, JSON.stringify({ clusterId, reason }), { flush: true });
  renameSync(`${file}.tmp`, file);
  syncDirectory(path.dirname(file));
}

/** Returns undefined only if the file is missing. A damaged file still proves that the member was refusing clients. */
function read(file: string): SecondCluster | undefined {
  try {
    const { clusterId, reason } = JSON.parse(readFileSync(file, 'utf8')) as Readonly<Record<string, unknown>>;
    const isWhole = typeof clusterId === 'number' && typeof reason === 'string';
    return isWhole ? { clusterId, reason, mustYield: true } : UNKNOWN_CLUSTER;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : UNKNOWN_CLUSTER;
  }
}
