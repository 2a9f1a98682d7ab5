/** Implements etcd's Watch service ([E18] to [E24]). Each stream gets its own WatchStream. */
import { SERVICES, type WatchRequest, type WatchResponse } from '@quorate/proto';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure } from '../common/errors.js';
import { whenLeaderless } from '../common/leaderless.js';
import { type CallContext, type Duplex, type RpcFailure, type ServedMethod, stream } from '../common/service.js';
import { WatchStream } from './watch-stream.js';

export class WatchService {
  readonly #deps: EtcdDependencies;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
  }

  methods(): readonly ServedMethod[] {
    return [stream(SERVICES['etcdserverpb.Watch'].Watch, (watches, call) => this.#watch(watches, call))];
  }

  #watch(watches: Duplex<WatchRequest, WatchResponse>, call: CallContext): void {
    const { executor } = this.#deps;
    const needsLeader = call.metadata('hasleader') === 'true';
    if (needsLeader && !executor.hasLeader()) {
      watches.end(etcdFailure('NoLeader'));
      return;
    }

    const cleanUps: (() => void)[] = [];
    const end = (failure?: RpcFailure): void => {
      watchStream.close();
      for (const forget of cleanUps.splice(0)) forget();
      watches.end(failure);
    };
    const watchStream = new WatchStream(this.#deps, watches, end, call);
    call.onCancel(() => end());

    const endWithProgress = (reason: 'Stopped' | 'NoLeader'): void => {
      watchStream.keepResumable(executor.header.revision);
      end(etcdFailure(reason));
    };
    cleanUps.push(this.#deps.onStop(() => endWithProgress('Stopped')));
    if (needsLeader) cleanUps.push(whenLeaderless(this.#deps, () => endWithProgress('NoLeader')));
  }
}
