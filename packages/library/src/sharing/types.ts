/** The public types of `open({ dir, shared: true })`. */
import type { Store } from '@quorate/api';
import type { BackupStatus, OpenOptions } from '@quorate/member';

/**
 * The options of `open()` for a data directory that several processes of one machine share. A shared store belongs to
 * no cluster and has no users, so it lacks the options for those.
 */
export interface SharedOptions
  extends Omit<
    OpenOptions,
    | 'auth'
    | 'clientAddress'
    | 'clientUrls'
    | 'cluster'
    | 'forceNewCluster'
    | 'join'
    | 'locate'
    | 'peer'
    | 'priority'
    | 'tls'
  > {
  /**
   * Lets other processes open the same directory. One process runs the member, and the others attach to that process.
   */
  readonly shared: true;
  /**
   * Whether this store may become the host. With false, it only attaches: open() waits up to `requestTimeoutMs` for
   * another process to open the directory, and the other options have no effect. Default: true.
   */
  readonly host?: boolean | undefined;
}

/**
 * A store on a shared data directory. The member may run in another process, so the store lacks the calls that only a
 * MemberStore has, such as `cluster`, `auth` and `metrics()`.
 */
export declare abstract class SharedStore extends Store {
  /**
   * Whether this store runs the member at present. Another store takes over when the host closes or its process dies.
   */
  abstract readonly isHost: boolean;
  /**
   * Returns the state of continuous backup. Only the host uploads, so the result is undefined in other stores, and
   * without `backup`.
   */
  abstract backupStatus(): BackupStatus | undefined;
}
