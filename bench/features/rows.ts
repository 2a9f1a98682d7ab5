/** All rows, and the interfaces through which each runs. */
import type { Row, Rows } from './row.js';
import { ADAPTER_ROWS } from './rows/adapters.js';
import { CHANGE_ROWS } from './rows/changes.js';
import { COORDINATION_ROWS } from './rows/coordination.js';
import { FILE_ROWS } from './rows/files.js';
import { KEY_ROWS } from './rows/keys.js';
import { QUEUE_ROWS } from './rows/queues.js';

export const ROWS: Rows = {
  ...KEY_ROWS,
  ...CHANGE_ROWS,
  ...COORDINATION_ROWS,
  ...QUEUE_ROWS,
  ...FILE_ROWS,
  ...ADAPTER_ROWS,
};

export const INTERFACES = ['embedded', 'shared', 'connect', 'browser', 'cli', 'page'] as const;
/** The systems that Quorate is compared with. */
export const PEERS = ['Redis', 'etcd'] as const;

export type Interface = (typeof INTERFACES)[number];
export type Peer = (typeof PEERS)[number];

/** The interfaces that each peer is compared with. No browser talks to a peer, and etcd runs only a store's calls. */
export const COMPARED: Readonly<Record<Peer, readonly Interface[]>> = {
  Redis: ['embedded', 'shared', 'connect', 'cli', 'page'],
  etcd: ['embedded', 'shared', 'connect'],
};

/** Returns the row's job for an interface or a peer, if it has one. */
export function jobOf(name: string, through: Interface | Peer): Row['store' | 'cli' | 'redis'] {
  const { store, embedded = store, cli, page, redis, etcd } = ROWS[name] as Row;
  // The adapters are for servers, and have no version for browsers.
  const browser = name in ADAPTER_ROWS ? undefined : store;
  return { embedded, shared: store, connect: store, browser, cli, page, Redis: redis, etcd: etcd && store }[through];
}
