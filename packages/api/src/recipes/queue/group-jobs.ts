/** Finds the jobs of one group. */
import type { CallOptions } from '../../arguments/call-options.js';
import { textOf } from '../../arguments/values.js';
import type { BasicStore } from '../../store/basic-store.js';
import { unparsedJobIn } from './keys.js';

/** Number of stored jobs in one request. */
const PAGE_KEYS = 100;

/** Returns the ids of a group's running, waiting and delayed jobs, in the order in which they run. */
export async function queuedIdsOfGroup(store: BasicStore, groupPrefix: string, call: CallOptions): Promise<string[]> {
  const positions = [];
  for await (const { key, value, modRevision } of store.kv.scan({ prefix: groupPrefix, ...call })) {
    const [id, text] = [textOf(key).slice(groupPrefix.length), textOf(value)];
    positions.push(id === '' ? { id: text, modRevision: 0, sequence: 0 } : { id, modRevision, sequence: Number(text) });
  }
  return positions
    .toSorted((one, other) => one.modRevision - other.modRevision || one.sequence - other.sequence)
    .map(({ id }) => id);
}

/**
 * Returns the ids of a group's jobs below `prefix`, oldest first. A job that has ended has no position key, so all jobs
 * there are read.
 */
export async function endedIdsOf(
  store: BasicStore,
  prefix: string,
  group: string,
  call: CallOptions,
): Promise<string[]> {
  const jobs = [];
  for await (const { key, value, createRevision } of store.kv.scan({ prefix, pageKeys: PAGE_KEYS, ...call })) {
    if (unparsedJobIn(value)?.group === group) jobs.push({ id: textOf(key).slice(prefix.length), createRevision });
  }
  return jobs.toSorted((one, other) => one.createRevision - other.createRevision).map(({ id }) => id);
}
