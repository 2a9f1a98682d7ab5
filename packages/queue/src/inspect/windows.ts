/**
 * Reads whose cost does not grow with a queue, for the web page. The store has no index of the jobs by age or by rank,
 * so these reads look through a *window*: a limited number of keys, in the order of their ids.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { BasicStore } from '@quorate/store/basic-store';
import { decodeStrictUtf8 } from '@quorate/store/common/records';
import { type QueueKeys, REPEAT_IDS, rangeAfter } from '../common/keys.js';
import { type JobState, KEY_KIND_BY_STATE } from './inspection.js';

export interface WindowOptions extends CallOptions {
  readonly state: JobState;
  /** The id after which the window begins. */
  readonly after?: string | undefined;
  readonly keysMax: number;
}

export interface JobWindow {
  /** The jobs that are in the state, each with the revision at which its key was created. */
  readonly jobs: readonly { readonly id: string; readonly revision: number }[];
  /** The `after` of the next window; undefined for the last window. */
  readonly next: string | undefined;
}

export async function windowOf(store: BasicStore, keys: QueueKeys, options: WindowOptions): Promise<JobWindow> {
  const { state, after, keysMax, ...call } = options;
  const read = async (jobState: JobState, last?: string): Promise<JobWindow> => {
    const prefix = keys.of(KEY_KIND_BY_STATE[jobState], '');
    const { from, to: prefixEnd } = rangeAfter(prefix, after);
    const to = last === undefined ? prefixEnd : `${prefix}${last}\0`;
    const { keyValues, more } = await store.kv.range({ from, to, keysOnly: true, limit: keysMax, ...call });
    const jobs = keyValues.flatMap(({ key, createRevision: revision }) => {
      const id = decodeStrictUtf8(key)?.slice(prefix.length);
      return id === undefined || id.startsWith(REPEAT_IDS) ? [] : { id, revision };
    });

    const lastKey = more ? keyValues.at(-1)?.key : undefined;
    const end = lastKey && decodeUtf8(lastKey).slice(prefix.length);
    // A key that is not UTF-8 is no job, and its text may sort before it. The same window must not follow for ever.
    const isPast = end !== undefined && Buffer.compare(Buffer.from(end), Buffer.from(after ?? '')) > 0;
    return { jobs, next: isPast ? end : undefined };
  };

  const { jobs, next } = await read(state);
  if (state !== 'waiting' || jobs.length === 0) return { jobs, next };

  const others = await Promise.all([read('running', next), read('delayed', next)]);
  const taken = new Set(others.flatMap((window) => window.jobs.map(({ id }) => id)));
  return { jobs: jobs.filter(({ id }) => !taken.has(id)), next };
}
