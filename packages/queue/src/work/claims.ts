/** Claims jobs for a worker, and recovers the claims whose responses were lost. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { firstKeyValueOf } from '@quorate/recipes/common/results';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import { op } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { withIdleTimeout } from '@quorate/store/common/progress';
import type { Lease } from '@quorate/store/leases/leases';
import { crashesOf, type QueueKeys } from '../common/keys.js';
import type { QueueSettings } from '../common/options.js';
import { type ChosenJob, type Claim, claimIn } from './claim.js';
import { ClaimWriter } from './claim-writer.js';
import { Finishing } from './finishing.js';
import { Releasing } from './releasing.js';

export class Claims {
  readonly writer: ClaimWriter;
  readonly finishing: Finishing;
  readonly releasing: Releasing;
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;

  constructor(store: BasicStore, queue: Omit<QueueSettings<never>, 'codec'>) {
    this.#store = store;
    this.#keys = queue.keys;
    this.writer = new ClaimWriter(store, queue);
    this.releasing = new Releasing(store, queue.keys, this.writer);
    this.finishing = new Finishing(store, queue.doneLeases, this.writer, this.releasing);
  }

  /** Reads a claim whose response was lost. Returns undefined unless the job has a claim with this lease. */
  async recover(id: string, lease: Lease): Promise<Claim | undefined> {
    const keys = this.#keys;
    const names = [keys.of('jobs', id), keys.of('claims', id), keys.marker('alone', id), keys.marker('shared', id)];
    const gets = names.map((name) => op.get(name));
    const read = await this.writer.withRetries(lease.signal, () => commitWithReserve(this.#store, [], gets));
    const [job, claim, alone, shared] = read?.results.map(firstKeyValueOf) ?? [];
    if (job === undefined || claim?.lease !== lease.id) return undefined;
    const revision = claim.createRevision;
    const runMode = alone?.modRevision === revision ? 'alone' : 'shared';
    const crashes = crashesOf({ alone, shared, claim });
    return { id, lease, runMode, crashes, modRevision: job.modRevision, permit: 0, revision, stored: job.value };
  }

  /**
   * Releases the claims whose responses were lost. Their jobs have not started, but the end of the lease would count as
   * their crash.
   */
  async releaseUnknown(lease: Lease, known: ReadonlyMap<string, unknown>): Promise<void> {
    if (!this.writer.mayHaveUnknownClaims) return;
    const [prefix, { signal }] = [this.#keys.of('claims', ''), lease];
    const read = await this.writer.withRetries(signal, () => this.#store.kv.range(withIdleTimeout({ prefix, signal })));
    for (const found of read?.keyValues ?? []) {
      const id = decodeUtf8(found.key).slice(prefix.length);
      const claim = found.lease === lease.id && !known.has(id) && (await this.recover(id, lease));
      if (claim) await this.releasing.release(claim);
    }
  }

  /** Claims a job. Returns undefined if the job has changed since it was chosen, or if the signal is aborted. */
  async take(choice: ChosenJob, signal: AbortSignal): Promise<Claim | undefined> {
    const taken = await this.writer.withRetries(signal, () =>
      this.writer.trackUnknownClaim(commitWithReserve(this.#store, [], [this.writer.operations.take(choice)])),
    );
    return taken && claimIn(choice, taken.revision, taken.results[0]);
  }
}
