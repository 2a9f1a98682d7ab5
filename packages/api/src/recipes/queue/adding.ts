/** Writes a new job, and finds out after a lost response whether this call has added it. */
import { shown, textOf } from '../../arguments/values.js';
import type { Bounds } from '../../common/bounds.js';
import { StoreError } from '../../common/errors.js';
import type { Operation, TxnResult } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';
import { op, when } from '../../store/operations.js';
import { firstOf } from '../results.js';
import { certain } from '../retry.js';
import { type QueueKeys, unparsedJobIn } from './keys.js';
import { register } from './registry.js';

export interface NewJob {
  readonly id: string;
  /** The token in the stored job. Undefined if the id is random, and so no other call can have used it. */
  readonly token: string | undefined;
  /** The operations that put the job into the queue. */
  readonly success: readonly Operation[];
}

export function newToken(store: BasicStore): string {
  return Math.floor(store.random() * 36 ** 8).toString(36);
}

/** Returns whether this call has added the job. Unlike commit(), the write leaves the store's reserve to workers. */
export async function addJob(store: BasicStore, keys: QueueKeys, job: NewJob, call: Bounds): Promise<boolean> {
  const { id, token, success } = job;
  const homes = [keys.of('jobs', id), keys.of('failed', id), keys.of('done', id)];
  const compare = homes.map((key) => when.absent(key));
  const write = (bounds: Bounds, isRepeated: boolean): Promise<TxnResult> => {
    const failure = isRepeated && token !== undefined ? homes.map((key) => op.get(key)) : [];
    // The id makes the write safe to repeat, so a client need not wait for a silent member's response.
    const options = { ...bounds, isRepeatedByCaller: true };
    return BasicStore.writesOf(store).run({ compare, success, failure }, options);
  };
  const { result, doubt, left } = await certain(store, call, write).catch((error: unknown) => {
    throw error instanceof StoreError && error.outcome === 'unknown' ? inDoubt(id, error) : error;
  });
  await register(store, keys.name, left());
  if (result.succeeded || doubt === undefined) return result.succeeded;
  if (token === undefined) return true;
  const [queued, failed, done] = result.results.map(firstOf);
  const stored = queued ?? failed;
  const found = stored === undefined ? done && textOf(done.value) : unparsedJobIn(stored.value)?.token;
  // Producers and workers of earlier releases write no token.
  if (!found) throw inDoubt(id, doubt);
  return found === token;
}

function inDoubt(id: string, cause: StoreError): StoreError {
  const message = `${cause.message}; the job may have been added, so repeat add() with the id ${shown(id)}`;
  return new StoreError(cause.code, 'unknown', message, { cause });
}
