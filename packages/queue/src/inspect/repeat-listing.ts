/** Reads the repeats of a queue (repeats.ts). */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { jobIn, type QueueKeys, REPEAT_IDS } from '../common/keys.js';
import type { RunSettings } from '../common/options.js';

/** A repeat as it is stored. Times are milliseconds since 1970. */
export interface Repeat<Type> extends RunSettings {
  readonly id: string;
  readonly pattern: string;
  readonly timeZone: string;
  /** The value of each run as it is stored, unchecked. A schema from twoWay() decodes it if it can. */
  readonly value: Type;
  /** Planned time of the next run. It is in the past during a pause, or while no worker can add that run. */
  readonly nextAt: number;
  /** Planned time of the last run that was added. */
  readonly lastAt?: number;
  /** True between pauseRepeat() and resumeRepeat(). */
  readonly paused?: true;
}

export async function getRepeat<Type>(
  store: BasicStore,
  keys: QueueKeys,
  name: string,
  call: CallOptions,
): Promise<Repeat<Type> | undefined> {
  const id = REPEAT_IDS + name;
  const [found, pause] = await store.kv.getMany([keys.of('jobs', id), keys.behind(id)], call);
  const repeat = found && repeatIn<Type>(keys, found);
  return repeat && pause ? { ...repeat, paused: true } : repeat;
}

export async function listRepeats<Type>(
  store: BasicStore,
  keys: QueueKeys,
  call: CallOptions,
): Promise<readonly Repeat<Type>[]> {
  const [prefix, paused] = [keys.behind(REPEAT_IDS), new Set<string>()];
  for await (const { key } of store.kv.scan({ prefix, keysOnly: true, ...call })) {
    paused.add(decodeUtf8(key).slice(prefix.length));
  }
  const repeats: Repeat<Type>[] = [];
  for await (const found of store.kv.scan({ prefix: keys.of('jobs', REPEAT_IDS), ...call })) {
    const repeat = repeatIn<Type>(keys, found);
    if (repeat !== undefined) repeats.push(paused.has(repeat.id) ? { ...repeat, paused: true } : repeat);
  }
  return repeats;
}

/** Returns the repeat in a job's key, or undefined if the key holds none. */
function repeatIn<Type>(keys: QueueKeys, { key, value }: KeyValue): Repeat<Type> | undefined {
  const job = jobIn(value);
  const id = decodeUtf8(key).slice(keys.of('jobs', REPEAT_IDS).length);
  return job?.repeat && ({ id, value: job.value, ...job.repeat } as Repeat<Type>);
}
