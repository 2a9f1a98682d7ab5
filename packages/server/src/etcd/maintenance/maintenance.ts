/** Implements etcd's Maintenance service. */

import { etcdDatabaseOf } from '@quorate/backup/etcd';
import { type StateSnapshot, StoreError } from '@quorate/member';
import {
  type AlarmMember,
  type AlarmRequest,
  type AlarmResponse,
  type AlarmType,
  type DowngradeRequest,
  type DowngradeResponse,
  GRPC_CODES,
  type HashKVRequest,
  type HashKVResponse,
  type HashResponse,
  type MoveLeaderRequest,
  type MoveLeaderResponse,
  SERVICES,
  type StatusRequest,
  type StatusResponse,
} from '@quorate/proto';
import { failureToCatchUp } from '@quorate/replica';
import { type Alarm, type AlarmKind, type StoreHash } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { ETCD_CLUSTER_VERSION, ETCD_VERSION } from '../../common/version.js';
import { memberIdOf } from '../cluster/cluster.js';
import type { EtcdDependencies } from '../common/dependencies.js';
import { errorFailure, etcdFailure, memberFailure, storeFailure } from '../common/errors.js';
import { type CallContext, type Reply, type ServedMethod, stream, unary } from '../common/service.js';
import { streamSnapshot } from './snapshot-stream.js';

const ALARM_TYPES: Readonly<Record<AlarmKind, AlarmType>> = { 'no-space': 'NOSPACE', corrupt: 'CORRUPT' };

function alarmKindOf(type: AlarmType): AlarmKind | undefined {
  return type === 'NOSPACE' ? 'no-space' : type === 'CORRUPT' ? 'corrupt' : undefined;
}

function alarmMessage({ member, alarm }: Alarm): AlarmMember {
  return { memberID: BigInt(member), alarm: ALARM_TYPES[alarm] };
}

export class MaintenanceService {
  readonly #deps: EtcdDependencies;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
  }

  methods(): readonly ServedMethod[] {
    const methods = SERVICES['etcdserverpb.Maintenance'];
    return [
      unary(methods.Status, (request, _call, reply) => reply.ok(this.#status(request))),
      unary(methods.Alarm, (request, _call, reply) => this.#alarm(request, reply)),
      // Defragment is a no-op, because the store frees memory without defragmentation. The reply has no header, as in
      // etcd [E37].
      unary(methods.Defragment, (_request, _call, reply) => reply.ok({ header: undefined })),
      unary(methods.Hash, (_request, _call, reply) => this.#hash(reply)),
      unary(methods.HashKV, (request, _call, reply) => this.#hashKv(request, reply)),
      unary(methods.MoveLeader, (request, _call, reply) => this.#moveLeader(request, reply)),
      unary(methods.Downgrade, (request, _call, reply) => this.#downgrade(request, reply)),
      stream(methods.Snapshot, (blobs, call) => {
        call.onCancel(() => blobs.end());
        blobs.onMessage(() => {
          try {
            streamSnapshot(this.#snapshot(call), blobs, call, ETCD_VERSION);
          } catch (error) {
            if (!(error instanceof StoreError)) throw error;
            blobs.end({
              code: GRPC_CODES.UNAVAILABLE,
              refusal: 'Interrupted',
              message: `etcdserver: ${error.message}`,
            });
          }
        });
      }),
    ];
  }

  /** Chooses the snapshot's format by the `user-agent` header, which only etcd's clients send. */
  #snapshot(call: CallContext): StateSnapshot {
    const { executor, settings } = this.#deps;
    const isForEtcd = settings.hasEtcdSnapshots === true && call.metadata('user-agent') !== undefined;
    return executor.snapshot(isForEtcd ? etcdDatabaseOf : undefined);
  }

  #status(request: StatusRequest): StatusResponse {
    const { cluster, headers } = this.#deps;
    const status = cluster.status();
    const { leaderId, alarms, quotaBytes } = status;
    // Report a size of at least 1, because etcdctl 3.7 divides by the size.
    const dbSize = Math.max(1, status.storeBytes);

    return {
      header: headers.now(),
      version: ETCD_VERSION,
      dbSize,
      leader: BigInt(leaderId),
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.appliedIndex,
      errors: [
        ...(leaderId === 0 ? [etcdFailure('NoLeader').message] : []),
        ...alarms.map(({ member, alarm }) => `memberID:${member} alarm:${ALARM_TYPES[alarm]} `),
      ],
      // Report all space as in use, including history. Otherwise etcd tools would recommend defragmentation, which is a
      // no-op here.
      dbSizeInUse: dbSize,
      isLearner: status.role === 'learner',
      storageVersion: ETCD_CLUSTER_VERSION,
      dbSizeQuota: Math.max(0, quotaBytes),
      downgradeInfo: { enabled: false, targetVersion: '' },
      tickets: request.tickets && (status.clusterVersion ?? 0) >= SINCE.sessions,
      historyBytes: request.historyBytes ? status.historyBytes : 0,
      dateMs: this.#wallTimeOf(request.dateOfRevision),
    };
  }

  /**
   * Returns the wall-clock time of a revision, or 0 if unknown. For a revision that it has not applied yet, a lagging
   * member would wrongly report the time of its latest one.
   */
  #wallTimeOf(revision: number): number {
    if (revision <= 0) return 0;
    const store = this.#deps.executor.store();
    return revision > store.revision ? 0 : (store.dates?.dateOf(revision) ?? 0);
  }

  #alarm(request: AlarmRequest, reply: Reply<AlarmResponse>): void {
    const { executor, headers } = this.#deps;
    const alarm = alarmKindOf(request.alarm);
    if (request.action === 'GET') {
      this.#alarms(alarm, reply);
      return;
    }

    if (alarm === undefined || (request.action !== 'ACTIVATE' && request.action !== 'DEACTIVATE')) {
      reply.ok({ header: headers.now(), alarms: [] });
      return;
    }

    const action = request.action === 'ACTIVATE' ? 'activate' : 'deactivate';
    const operation = { kind: 'alarm', action, alarm, member: memberIdOf(request.memberID) } as const;
    executor.execute({ operation, limits: undefined }, (result) => {
      if (!result.ok) reply.fail(memberFailure(result));
      else if (result.value.kind === 'error') reply.fail(storeFailure(result.value.code));
      else if (result.value.kind === 'alarm') {
        reply.ok({ header: headers.now(), alarms: result.value.alarms.map(alarmMessage) });
      }
    });
  }

  /** Lists the alarms of the given kind, or all alarms if `kind` is undefined. The read is linearizable, as in etcd. */
  #alarms(kind: AlarmKind | undefined, reply: Reply<AlarmResponse>): void {
    const { executor, headers } = this.#deps;
    executor.read('linearizable', (result) => {
      const failure = failureToCatchUp(result);
      if (failure !== undefined) {
        reply.fail(memberFailure(failure));
        return;
      }
      reply.whenCapacity(() => {
        const alarms = executor.store().alarms();
        const asked = kind === undefined ? alarms : alarms.filter(({ alarm }) => alarm === kind);
        reply.ok({ header: headers.now(), alarms: asked.map(alarmMessage) });
      });
    });
  }

  #hash(reply: Reply<HashResponse>): void {
    this.#hashAt(0, reply, ({ hash }) => reply.ok({ header: this.#deps.headers.now(), hash }));
  }

  #hashKv(request: HashKVRequest, reply: Reply<HashKVResponse>): void {
    this.#hashAt(request.revision, reply, ({ hash, compactRevision, revision: hashRevision }) =>
      // etcd reports -1 before the first compaction.
      reply.ok({ header: this.#deps.headers.now(), hash, compactRevision: compactRevision || -1, hashRevision }),
    );
  }

  #hashAt(revision: number, reply: Pick<Reply<never>, 'fail'>, done: (hash: StoreHash) => void): void {
    this.#deps.executor.hash(revision, (result) => {
      if (!result.ok) reply.fail(memberFailure(result));
      else if (result.value.kind === 'error') reply.fail(storeFailure(result.value.code));
      else done(result.value);
    });
  }

  /** Only the leader accepts this request [E35]. */
  #moveLeader(request: MoveLeaderRequest, reply: Reply<MoveLeaderResponse>): void {
    const { cluster } = this.#deps;
    const { leaderId, id } = cluster.status();
    const target = memberIdOf(request.targetID);
    if (leaderId !== id) {
      reply.fail(etcdFailure('NotLeader'));
    } else if (target === 0) {
      reply.fail(etcdFailure('BadLeaderTransferee'));
    } else {
      cluster.transferLeadership(target).then(
        () => reply.ok({ header: undefined }),
        (error: unknown) => reply.fail(errorFailure(error)),
      );
    }
  }

  /**
   * Handles etcd's Downgrade call. The request is validated but no downgrade ever starts, because Quorate has no older
   * etcd storage format to switch to.
   */
  #downgrade(request: DowngradeRequest, reply: Reply<DowngradeResponse>): void {
    if (request.action === 'CANCEL') {
      reply.fail(etcdFailure('NoInflightDowngrade'));
      return;
    }

    const target = /^v?(\d+)\.(\d+)(?:\.\d+)?$/.exec(request.version);
    if (target === null) {
      reply.fail(etcdFailure('WrongDowngradeVersionFormat'));
      return;
    }

    const [major = 0, minor = 0] = ETCD_VERSION.split('.').map(Number);
    const isOneBelow = Number(target[1]) === major && Number(target[2]) === minor - 1;
    if (!isOneBelow) reply.fail(etcdFailure('InvalidDowngradeTargetVersion'));
    else if (request.action === 'VALIDATE') {
      reply.ok({ header: this.#deps.headers.now(), version: ETCD_CLUSTER_VERSION });
    } else reply.fail(etcdFailure('NotCapable'));
  }
}
