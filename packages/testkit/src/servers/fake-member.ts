/**
 * A fake Member that keeps keys and revisions in a Map. Tests can make it simulate a lost leader, writes with an
 * unknown outcome, overload or slow calls.
 */

import type { GetOptions } from '@quorate/member';
import {
  type AddByUrls,
  type Bytes,
  type Cluster,
  type Failure,
  type JoinRequest,
  type JoinResult,
  type KeyValue,
  type Kv,
  type Limits,
  type Member,
  type MemberExecutor,
  type MemberInfo,
  type MemberMetrics,
  type MemberStatus,
  openStandalone,
  StoreError,
} from '@quorate/member';
import type { ServedKv } from '@quorate/member/serving';
import { servedKvThrough } from '@quorate/member/serving';

export type FailureMode = 'none' | 'no-leader' | 'outcome-unknown' | 'busy' | 'slow' | 'fault';

const toKey = (key: Bytes): string => Buffer.from(key as string).toString('latin1');

export class FakeMember implements Member {
  failureMode: FailureMode = 'none';
  /** Number of calls that the fake is holding back to simulate a slow member (`failureMode` is 'slow'). */
  delayedCalls = 0;
  /** Releases the most recently delayed call. */
  release: () => void = () => {};
  readonly entries: Map<string, KeyValue> = new Map();
  readonly joins: JoinRequest[] = [];
  readonly lastReads: string[] = [];
  members: MemberInfo[];
  role: MemberStatus['role'] = 'leader';
  /** Responds to the HTTP API's commands. A test that needs one replaces this function. */
  execute: ServedKv['execute'] = () => Promise.reject(new Error('not used'));
  closeCount = 0;
  clusterId = 77;
  quotaBytes = -1;
  alarms: MemberStatus['alarms'] = [];
  readonly stopped: Promise<Error | undefined>;
  settleStopped: (error: Error | undefined) => void = () => {};
  #revision = 1;
  #leaderId = 1;

  constructor(name = 'node1', clientAddress = '') {
    this.members = [info(1, name, 'localhost:21001', clientAddress)];
    this.stopped = new Promise((resolve) => (this.settleStopped = resolve));
  }

  /**
   * The callback-based API that protocol servers use. It obeys `failureMode` too, but has a store of its own: writes
   * through `executor` do not appear in `entries`.
   */
  readonly executor: MemberExecutor = this.#withFailures(openStandalone().executor);
  /** Only the calls of the HTTP API work. */
  readonly kv: Kv = { ...this.servedKv(undefined), get: this.#get.bind(this) } as unknown as Kv;

  servedKv(limits: Limits | undefined, callerExecutor?: MemberExecutor): ServedKv {
    if (callerExecutor !== undefined) return servedKvThrough(callerExecutor, { limits });
    return {
      get: (key, options) => this.kv.get(key, options),
      put: async (key, value) => {
        await this.#injectFailure('write');
        return this.#put(key, value, limits);
      },
      create: async (key, value) => {
        await this.#injectFailure('write');
        if (this.entries.has(toKey(key))) return { revision: this.#revision, created: false };
        return this.#put(key, value, limits);
      },
      compareAndSet: () => Promise.reject(new Error('not used')),
      delete: async (key) => {
        await this.#injectFailure('write');
        return { revision: this.#revision, deleted: this.entries.delete(toKey(key)) ? 1 : 0, previous: [] };
      },
      execute: (command) => this.execute(command),
    };
  }

  readonly cluster: Cluster = {
    status: () => this.#status(),
    members: async (options = {}) => {
      if (options.consistency !== 'serializable') await this.#injectFailure('read');
      return this.members;
    },
    join: (request) => this.#add(request, true),
    add: (request) => {
      if ('peerUrls' in request) return this.#addByUrls(request);
      return this.#add(request, request.promoteWhenCaughtUp === true);
    },
    update: () => Promise.reject(new Error('not used')),
    check: () => Promise.reject(new Error('not used')),
    promote: async (id) => {
      await this.#injectFailure('write');
      this.members = this.members.map((one) => (one.id === id ? { ...one, voter: true } : one));
    },
    remove: async (id) => {
      await this.#injectFailure('write');
      if (this.members.length === 1) {
        throw new StoreError('configuration-refused', 'rejected', 'the last member cannot be removed');
      }
      this.members = this.members.filter((one) => one.id !== id);
    },
    transferLeadership: async (target) => {
      await this.#injectFailure('write');
      this.#leaderId = target ?? this.members.at(-1)?.id ?? 0;
    },
  };

  metrics(): MemberMetrics {
    return {
      leaderChanges: 1,
      proposalsCommitted: 12,
      proposalsApplied: 11,
      proposalsPending: 1,
      proposalsFailed: 0,
      readIndexesFailed: 0,
      heartbeatSendFailures: 0,
      puts: 7,
      deletes: 2,
      ranges: 9,
      txns: 0,
      compactions: 0,
      leasesGranted: 0,
      leasesRenewed: 0,
      leasesRevoked: 0,
      leasesExpired: 0,
      watchers: 0,
      slowWatchers: 0,
      watchersPending: 0,
      watchEventsDelivered: 0,
      walBytesWritten: 4096,
      walWritesAwaited: 2,
      snapshotsTaken: 0,
      walSyncSeconds: { bounds: [0.001, 0.01], cumulative: [3, 4, 5], sum: 0.07 },
      turnSeconds: { bounds: [0.0001, 0.05], cumulative: [7, 9, 10], sum: 0.1 },
      slowTurns: 1,
      peerBytesSent: { 2: 100, 31: 200 },
      peerBytesReceived: { 2: 50 },
    };
  }

  ready(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    this.closeCount += 1;
    this.release();
    this.settleStopped(undefined);
    return Promise.resolve();
  }

  #withFailures(executor: MemberExecutor): MemberExecutor {
    const after = (kind: 'read' | 'write', failed: (failure: Failure) => void, then: () => void): void => {
      if (this.failureMode === 'none') then();
      else {
        this.#injectFailure(kind).then(then, ({ code, outcome, message }: Failure) =>
          failed({ ok: false, code, outcome, message }),
        );
      }
    };
    const calls: Pick<MemberExecutor, 'execute' | 'read'> = {
      execute: (command, done) => after('write', done, () => executor.execute(command, done)),
      read: (consistency, done) => after('read', done, () => executor.read(consistency, done)),
    };
    return Object.assign(Object.create(executor), calls);
  }

  async #get(key: Bytes, { consistency = 'linearizable' }: GetOptions = {}): Promise<KeyValue | undefined> {
    this.lastReads.push(consistency);
    if (consistency !== 'serializable') await this.#injectFailure('read');
    return this.entries.get(toKey(key));
  }

  #put(key: Bytes, value: Bytes, limits: Limits | undefined): { revision: number; created: boolean } {
    const old = this.entries.get(toKey(key));
    if (old === undefined && limits !== undefined && this.entries.size >= limits.keysMax) {
      throw new StoreError('too-many-keys', 'rejected', 'too many keys');
    }
    this.#revision += 1;
    this.entries.set(toKey(key), {
      key: Buffer.from(key as string),
      value: Buffer.from(value as string),
      createRevision: old?.createRevision ?? this.#revision,
      modRevision: this.#revision,
      version: (old?.version ?? 0) + 1,
      lease: 0n,
    });
    return { revision: this.#revision, created: old === undefined };
  }

  async #add(request: JoinRequest, promoteWhenCaughtUp: boolean): Promise<JoinResult> {
    await this.#injectFailure('write');
    this.joins.push(request);

    const known = this.members.find((one) => one.name === request.name);
    if (!request.peerAddress.includes(':')) {
      throw new StoreError('invalid-argument', 'invalid', `"${request.peerAddress}" is not an address`);
    }
    if (known !== undefined && known.peerAddress !== request.peerAddress) {
      throw new StoreError('member-exists', 'rejected', `${request.name} is another member`);
    }

    const id = known?.id ?? this.members.length + 1;
    if (known === undefined) {
      const added = info(id, request.name, request.peerAddress, request.clientAddress ?? '');
      this.members = [...this.members, { ...added, voter: false, promoteWhenCaughtUp }];
    }
    return { clusterId: 77, memberId: id, members: this.members };
  }

  async #addByUrls({ peerUrls, isLearner = false }: AddByUrls): Promise<JoinResult> {
    await this.#injectFailure('write');
    const id = this.members.length + 1;
    const address = peerUrls[0]?.replace('http://', '') ?? '';
    this.members = [...this.members, { ...info(id, '', address, ''), peerUrls, voter: !isLearner }];
    return { clusterId: 77, memberId: id, members: this.members };
  }

  async #injectFailure(kind: 'read' | 'write'): Promise<void> {
    switch (this.failureMode) {
      case 'no-leader':
        throw new StoreError('no-leader', 'rejected', 'no leader');
      case 'outcome-unknown':
        if (kind === 'write') throw new StoreError('outcome-unknown', 'unknown', 'the leader vanished');
        throw new StoreError('timeout', 'rejected', 'the read timed out');
      case 'busy':
        throw new StoreError('busy', 'rejected', 'busy');
      case 'slow':
        this.delayedCalls += 1;
        await new Promise<void>((resolve) => (this.release = resolve));
        this.delayedCalls -= 1;
        return;
      case 'fault':
        throw new TypeError('a fault');
      case 'none':
    }
  }

  #status(): MemberStatus {
    return {
      clusterId: this.clusterId,
      id: 1,
      name: this.members[0]?.name ?? '',
      role: this.role,
      term: 3,
      leaderId: this.failureMode === 'no-leader' ? 0 : this.#leaderId,
      commitIndex: 12,
      appliedIndex: 11,
      lastIndex: 12,
      firstIndex: 1,
      persistedIndex: 12,
      revision: this.#revision,
      compactRevision: 0,
      keys: this.entries.size,
      storeBytes: 1000,
      historyBytes: 100,
      quotaBytes: this.quotaBytes,
      alarms: this.alarms,
      leases: 0,
      logBytes: 2000,
      snapshotIndex: 0,
      members: this.members,
      matchIndex: { 1: 12 },
    };
  }
}

export function info(id: number, name: string, peerAddress: string, clientAddress: string): MemberInfo {
  return {
    id,
    name,
    peerAddress,
    clientAddress,
    voter: true,
    promoteWhenCaughtUp: false,
    peerUrls: urls(peerAddress),
    clientUrls: urls(clientAddress),
  };
}

function urls(address: string): string[] {
  return address === '' ? [] : [`http://${address}`];
}
