/** Implements etcd's Lock service (v3lockpb). A lock is held until its key is deleted. */
import { type LockRequest, type LockResponse, SERVICES, type UnlockRequest, type UnlockResponse } from '@quorate/proto';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure, memberFailure, storeFailure } from '../common/errors.js';
import { type CallContext, type Reply, type ServedMethod, unary } from '../common/service.js';
import { keyBytes, keyOf } from '../common/translate.js';
import { Candidacy } from './candidacy.js';
import { deletionOf, failed } from './candidates.js';

const NO_VALUE = new Uint8Array(0);
const SESSION_EXPIRED = etcdFailure('SessionExpired');

export class LockService {
  readonly #deps: EtcdDependencies;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
  }

  methods(): readonly ServedMethod[] {
    const methods = SERVICES['v3lockpb.Lock'];
    return [
      unary(methods.Lock, (request, call, reply) => this.#lock(request, call, reply)),
      unary(methods.Unlock, (request, _call, reply) => this.#unlock(request, reply)),
    ];
  }

  #lock(request: LockRequest, call: CallContext, reply: Reply<LockResponse>): void {
    const { headers } = this.#deps;
    const options = {
      name: keyOf(request.name),
      lease: request.lease,
      value: NO_VALUE,
      call,
      reply,
      keyLostFailure: SESSION_EXPIRED,
    };

    Candidacy.begin(this.#deps, options, (outcome) => {
      if (!outcome.ok) {
        reply.fail(outcome.failure);
        return;
      }
      const { key, revision, hasWaited } = outcome.value;
      reply.ok({ header: hasWaited ? headers.now() : headers.now(revision), key: keyBytes(key) });
    });
  }

  #unlock(request: UnlockRequest, reply: Reply<UnlockResponse>): void {
    const { executor, headers } = this.#deps;
    if (request.key.length === 0) {
      reply.fail(failed(etcdFailure('EmptyKey')).failure);
      return;
    }
    const operation = deletionOf(keyOf(request.key));
    executor.execute({ operation, limits: undefined }, (result) => {
      if (!result.ok) reply.fail(failed(memberFailure(result)).failure);
      else if (result.value.kind === 'error') reply.fail(failed(storeFailure(result.value.code)).failure);
      else reply.ok({ header: headers.now(result.value.revision) });
    });
  }
}
