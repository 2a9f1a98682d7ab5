/** Reads a past state from the file or directory that `--from` names. */
import { printable, revisionAtTime } from '@quorate/server/common';
import { warn } from '../backup/bucket.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { requireTimeInFile } from '../keys/past.js';
import type { PointInTimeOptions } from '../keys/past-options.js';
import { loadCopy } from '../offline/load.js';
import { keyText } from './format-plan.js';
import { keysOf } from './from-backup.js';
import type { OrderedKeys } from './plan.js';

const NO_ID = "has no cluster id, like all of etcd's files: check that it is from this cluster";
const OTHER_ID = 'has another cluster id: it is unrelated, or a restore lies between';

export interface FileState {
  readonly revision: number;
  readonly keys: OrderedKeys;
  /** Whether the file may be the wrong one for that cluster, or may lag. A warning has then said why. */
  isSuspectFor(clusterId: bigint): boolean;
}

export async function readFileState(
  io: CliIo,
  path: string,
  prefix: Buffer,
  { at, revision: given }: PointInTimeOptions,
): Promise<FileState> {
  const { state, about, clusterId: ownId } = await loadCopy(io, path);
  const { store } = state;
  const refusal = (reason: string): CliFailure =>
    new CliFailure(EXIT.failed, `nothing was changed: ${printable(path)} ${reason}`);

  if (at !== undefined) requireTimeInFile(at, about.writtenMs);
  const moment = at === undefined ? { revision: given ?? store.revision } : revisionAtTime(store, at);
  const first = Math.max(store.compactRevision, 1);
  if ('error' in moment || moment.revision < first || moment.revision > store.revision) {
    const range = `omit --at, or choose a --revision from ${first} to ${store.revision}`;
    throw refusal(`does not have the state of that ${at === undefined ? 'revision' : 'time'}; ${range}`);
  }

  // A wrong file or a mistyped prefix would otherwise delete every key under the prefix, or find nothing to undo.
  const { revision } = moment;
  const { done: isEmpty } = await keysOf(store, prefix, revision)[Symbol.asyncIterator]().next();
  if (isEmpty === true) throw refusal(`has no key under "${keyText(prefix)}" at revision ${revision}`);

  const isSuspectFor = (clusterId: bigint): boolean => {
    if (ownId !== undefined && BigInt(ownId) === clusterId) return about.caveat !== undefined;
    warn(io, [`${printable(path)} ${ownId === undefined ? NO_ID : OTHER_ID}`]);
    return true;
  };
  return { revision, keys: keysOf(store, prefix, revision), isSuspectFor };
}
