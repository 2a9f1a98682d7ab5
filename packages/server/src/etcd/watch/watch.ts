/** Implements etcd's Watch service ([E18] to [E24]). Each stream gets its own WatchStream. */
import { SERVICES, type WatchRequest, type WatchResponse } from '@quorate/proto';
import { etcdFailure } from '../common/errors.js';
import { whenLeaderless } from '../common/leaderless.js';
import type { EtcdOwner } from '../common/owner.js';
import { type CallContext, type Duplex, type RpcFailure, type Served, stream } from '../common/service.js';
import { WatchStream } from './watch-stream.js';

export class WatchService {
  readonly #owner: EtcdOwner;

  constructor(owner: EtcdOwner) {
    this.#owner = owner;
  }

  methods(): readonly Served[] {
    return [stream(SERVICES['etcdserverpb.Watch'].Watch, (watches, call) => this.#watch(watches, call))];
  }

  #watch(watches: Duplex<WatchRequest, WatchResponse>, call: CallContext): void {
    const { door } = this.#owner;
    const needsLeader = call.metadata('hasleader') === 'true';
    if (needsLeader && !door.hasLeader()) {
      watches.end(etcdFailure('NoLeader'));
      return;
    }
    const ends: (() => void)[] = [];
    const end = (failure?: RpcFailure): void => {
      watchStream.close();
      for (const forget of ends.splice(0)) forget();
      watches.end(failure);
    };
    const watchStream = new WatchStream(this.#owner, watches, end, call);
    call.onCancel(() => end());
    const sendAway = (reason: 'Stopped' | 'NoLeader'): void => {
      watchStream.keepResumable(door.header.revision);
      end(etcdFailure(reason));
    };
    ends.push(this.#owner.onStop(() => sendAway('Stopped')));
    if (needsLeader) ends.push(whenLeaderless(this.#owner, () => sendAway('NoLeader')));
  }
}
