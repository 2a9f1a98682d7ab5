/** Extra options for a server started with etcd's flags. */
import type { OpenOptions } from '@quorate/member';
import type { EtcdSettings } from '../etcd/common/settings.js';
import type { TlsPlan } from '../tls/plan.js';

export interface EtcdOptions {
  /** Client listen addresses (host:port) in addition to QUORATE_LISTEN. */
  readonly clientAddresses: readonly string[];
  /** Listen addresses (host:port) that serve only health checks and metrics. */
  readonly metricsAddresses: readonly string[];
  /** Peer listen addresses (host:port) in addition to QUORATE_PEER_LISTEN. */
  readonly peerAddresses: readonly string[];
  readonly settings: Omit<EtcdSettings, 'electionMs'>;
  /** If set, new passwords are hashed by bcrypt with this cost, so that etcd can check them. */
  readonly bcryptCost?: number | undefined;
  /** TLS settings to use instead of those in Config. */
  readonly tls?: TlsPlan | undefined;
  /** Options passed to the member unchanged. */
  readonly member: Partial<OpenOptions>;
}
