/** Exposes an in-process member through the generic Store interface. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { StoreError } from '@quorate/api';
import { STORE_CLOSED, Store, systemClock } from '@quorate/api';
import { stopping } from '@quorate/replica';
import { checks } from '@quorate/store/arguments';
import { addCallerStacks, invalid } from '@quorate/store/common';
import { IDENTITY_FILE } from '@quorate/wal';
import { CheckedCluster } from '../member/arguments/cluster.js';
import { LIVE_OPTIONS, type LiveOptions } from '../member/arguments/live-options.js';
import { closeOptions } from '../member/arguments/member.js';
import { memberSettings } from '../member/arguments/options.js';
import { saveSnapshot } from '../member/backup/save-snapshot.js';
import type { BareMember, Cluster, Limits, Member, MemberExecutor, ServedKv } from '../member/interface/api.js';
import { abortable } from '../member/interface/cancellation.js';
import { callError, openError } from '../member/interface/member-errors.js';
import type { MemberMetrics } from '../member/interface/metrics.js';
import { privilegedExecutor, servedExecutor } from '../member/privileged-executor.js';
import { openReopeningMember } from '../member/reopening/reopening-member.js';
import { openStandalone as openStandaloneMember, type StandaloneOptions } from '../member/standalone.js';
import { absolutePath } from '../member/start/open-directory.js';
import type { SnapshotSummary } from '../member/start/restore.js';
import { type ClusterOptions, memberOptions } from './addresses.js';
import { MemberBackend, type MemberBackendOptions } from './backend.js';
import { type BucketStoreOptions, bucketMemberOptions, hasBucket, openInBucket } from './bucket-store.js';
import { CallRetrier } from './call-retrier.js';
import { checkRanges, declareAuth } from './declared-auth.js';
import { servedKvThrough } from './kv-through.js';
import { MemberAuth } from './member-auth.js';

const filePath = checks.kind<string>(
  'a file path',
  (value) => typeof value === 'string' && /^[^\0]*[^\0/]$/.test(value),
);

/** The data directories and buckets of this process's stores that have neither stopped nor begun to close. */
const openPlaces = new Set<string | undefined>();

const saveOptions = checks.record<{ readonly overwrite?: boolean }>({ overwrite: checks.optional(checks.flag) });

/** A store backed by a member running in this process, alone or as part of a cluster. */
export class MemberStore extends Store implements Member {
  static {
    addCallerStacks(MemberStore.prototype);
  }

  /** The cluster's status and membership. */
  readonly cluster: Cluster;
  /** Users and roles. */
  readonly auth: MemberAuth;
  /** The low-level interface, for servers that translate a protocol. @internal */
  declare readonly executor: MemberExecutor;
  /** Resolves when the member has stopped: with undefined after close(), with an error if it stopped by itself. */
  readonly stopped: Promise<Error | undefined>;
  /** True if this store has stopped by itself, and another has its directory or bucket open. @internal */
  declare readonly isReopened?: boolean;
  readonly #member: BareMember;
  readonly #options: MemberBackendOptions;
  #lastSave: Promise<unknown> = Promise.resolve();
  readonly #backend: MemberBackend;

  /** Use open() to create a MemberStore. */
  constructor(member: BareMember, options: MemberBackendOptions) {
    const backend = new MemberBackend(privilegedExecutor(member.executor), options);
    super(backend);
    this.#member = member;
    this.#options = options;
    this.#backend = backend;
    this.cluster = member.cluster;
    this.auth = new MemberAuth(member, options.repeated);
    // A log of the store must not show the member's insides.
    Object.defineProperty(this, 'executor', { value: member.executor });
    this.stopped = member.stopped;

    const place = options.dir ?? options.bucketUrl;
    if (place !== undefined) {
      openPlaces.add(place);
      this.draining.addEventListener('abort', () => openPlaces.delete(place));
    }

    member.executor.onStop(() => {
      const error = options.haltError?.();
      const hasLeft = (error as StoreError | undefined)?.code === 'removed' && CheckedCluster.isLeaving(this.cluster);
      // A program that has called close(), or has removed its own member, has asked its tasks to end.
      const cause = this.draining.aborted || hasLeft ? undefined : error;
      backend.stopError = () => (cause === undefined ? undefined : callError(stopping, cause));
      backend.end(cause && callError(stopping, cause));
      if (cause !== undefined) {
        Object.defineProperty(this, 'isReopened', { get: () => openPlaces.has(place) });
      }
    });
  }

  /** Returns an error if the member's files were moved or removed. @internal */
  findFileLoss?(): Error | undefined {
    const { dir } = this.#options;
    const { fileLoss } = servedExecutor(this.executor);
    if (fileLoss !== undefined || dir === undefined) return fileLoss;

    // After a full disk has stopped the member, an operator may move the directory away, and no member notices.
    if (existsSync(join(dir, IDENTITY_FILE))) return undefined;
    return new Error(`${dir} was moved or emptied after the store had stopped; bring the data back`);
  }

  /** @internal */
  servedKv(limits: Limits | undefined, callerExecutor?: MemberExecutor): ServedKv {
    const { reads } = this.#backend;
    if (callerExecutor !== undefined) return servedKvThrough(callerExecutor, { limits }, reads);
    const { repeated, haltError } = this.#options;
    return servedKvThrough(privilegedExecutor(this.executor), { limits, repeated, haltError }, reads);
  }

  /** Counters and gauges; cheap to read. */
  metrics(): MemberMetrics {
    return { ...this.#member.metrics(), ranges: this.#backend.reads.total };
  }

  /**
   * Changes limits without a restart: `configure({ quotaBytes: 2 ** 30 })`. Omitted options keep their values, and a
   * wrong one changes nothing. Only the leader's limits apply, so configure every member. The change is not stored:
   * give the same options to the next open().
   */
  configure(options: LiveOptions): void {
    const given = Object.entries(checks.record(LIVE_OPTIONS)('', options)).filter(([, value]) => value !== undefined);
    const executor = servedExecutor(this.executor);
    if (executor.configure === undefined) throw invalid('configure() is not supported on a standalone store');
    executor.configure(Object.fromEntries(given));
  }

  /**
   * Saves a backup with every write acknowledged so far, as `quorate snapshot save` does. The file is verified, synced
   * and readable only by its owner. A file that has content is refused, unless `overwrite` is true: it is then replaced
   * once the new one is complete. Rejects with `disk` if the file cannot be written, and as a read does if the cluster
   * has no quorum.
   */
  async saveSnapshot(file: string, options?: { readonly overwrite?: boolean | undefined }): Promise<SnapshotSummary> {
    const path = absolutePath(filePath('file', file));
    const { overwrite = false } = saveOptions('', options ?? {});

    // A linearizable read proves that this member is up to date. One that is cut off would save old data.
    await this.kv.range({ key: '\0', countOnly: true });

    // Saves take turns, or a slow earlier one could replace the file of a later one.
    const saved = this.#lastSave.then(() => saveSnapshot(this.executor, path, overwrite));
    this.#lastSave = saved.catch(() => {});
    return await this.task(saved);
  }

  /**
   * Resolves when this member can serve: it knows a leader and has applied everything that was committed when it
   * started. A member that joins as a voter also has its vote by then.
   */
  async ready(): Promise<void> {
    await this.#member.ready();
  }

  /**
   * Lets running jobs finish within `timeoutMs` (default 30,000). Then hands over leadership, finishes the requests in
   * progress within `timeoutMs` (default 5,000), and stops. Safe to call twice.
   */
  override async close(options?: { readonly timeoutMs?: number | undefined }): Promise<void> {
    // Validate the options first, so that an invalid call leaves the store running.
    const checked = closeOptions(options);
    await this.leave(STORE_CLOSED, checked.timeoutMs);
    await this.#member.close(checked);
    this.#backend.end();
  }
}

/** Opens a store in memory: a member without Raft, log and network. All data is lost when it closes. */
export function openStandalone(options?: StandaloneOptions): MemberStore {
  return new MemberStore(openStandaloneMember(options), { clock: systemClock });
}

/**
 * Opens a member on a data directory: `open({ dir: './data' })`. If the directory is empty, the member creates a
 * single-member cluster, creates a cluster with the members listed in `cluster`, or joins an existing cluster through
 * `join`. With `bucket` in place of `dir`, the store lives in that bucket.
 */
export async function open(options: ClusterOptions | BucketStoreOptions): Promise<MemberStore> {
  const given = hasBucket(options) ? bucketMemberOptions(options) : memberOptions(options);
  const { auth, bucket, signal, requestTimeoutMs } = memberSettings(given);
  if (auth !== undefined) checkRanges(auth);

  const member = await (bucket === undefined ? openReopeningMember(given) : openInBucket(given));
  try {
    if (auth !== undefined) await abortable(signal, 'unknown', () => declareAuth(member, auth, requestTimeoutMs));
  } catch (error) {
    await member.close();
    throw openError(error, signal);
  }

  const executor = servedExecutor(member.executor);
  const repeated = new CallRetrier({
    clock: systemClock,
    timeoutMs: requestTimeoutMs,
    hasPeers: () => executor.hasPeers === true,
    isBehind: () => executor.behind !== undefined,
  });
  return new MemberStore(member, {
    clock: systemClock,
    callTimeoutMs: requestTimeoutMs,
    repeated,
    haltError: () => executor.haltError,
    ...(bucket === undefined
      ? { dir: absolutePath(given.dir) }
      : { bucketUrl: bucket.url, bucketWait: executor.bucketWait }),
  });
}
