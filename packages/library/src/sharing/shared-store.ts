/**
 * The store of `open({ dir, shared: true })`: a client of the socket in the data directory.
 *
 * The host's own store uses the socket too. A takeover is then the same for every store, and nothing new to the client:
 * a lost connection, after which it repeats its calls, resumes its watches and renews its leases.
 */

import { Client, ClientStore } from '@quorate/client';
import type { BackupStatus, ClusterOptions } from '@quorate/member';
import { memberSettings } from '@quorate/member/starting';
import { SOCKET_ENDPOINT, socketEndpoint } from '@quorate/server/common';
import { Attachment } from './attachment.js';
import { sharedOptions } from './options.js';
import type { SharedStore } from './types.js';

/** The largest value that the client's settings allow. */
const NO_LIMIT = 2 ** 31 - 1;

/** Key of a global with each directory's running schedules. A hot reload may load this module again too. */
const RUNNING_SCHEDULES = Symbol.for('quorate.runningSchedules');

class AttachedStore extends ClientStore implements SharedStore {
  readonly #attachment: Attachment;

  constructor(client: Client, attachment: Attachment) {
    super(client);
    this.#attachment = attachment;
    this.explainOutages(() => attachment.outageReason);
  }

  get isHost(): boolean {
    return this.#attachment.isHost;
  }

  get [SOCKET_ENDPOINT](): string | undefined {
    return this.closed.aborted ? undefined : socketEndpoint(this.#attachment.file.address);
  }

  backupStatus(): BackupStatus | undefined {
    return this.#attachment.backupStatus;
  }

  override async close(...given: Parameters<ClientStore['close']>): Promise<void> {
    // The client closes first, because it needs a host to release its locks.
    await super.close(...given);
    await this.#attachment.close(given[0]?.timeoutMs);
  }
}

export async function openShared(given: ClusterOptions, mayHost: boolean): Promise<SharedStore> {
  const options = sharedOptions(given);
  const attachment = await Attachment.open(options, mayHost);

  const client = new Client({
    endpoints: [socketEndpoint(attachment.file.address)],
    callTimeoutMs: memberSettings(options).requestTimeoutMs,
    callsMax: NO_LIMIT,
    // A Unix socket never breaks unnoticed. Dropping the connection to a paused host would only leave writes with an
    // unknown outcome.
    connectTimeoutMs: NO_LIMIT,
    keepAliveMs: NO_LIMIT,
    // Connecting is cheap, and a takeover is quick.
    backoffMs: 10,
    backoffMaxMs: 100,
  });

  const store = new AttachedStore(client, attachment);
  store.runningSchedules = runningSchedulesOf(options.dir);
  return store;
}

type Schedules = AttachedStore['runningSchedules'];

function runningSchedulesOf(dir: string): Schedules {
  const directories = ((globalThis as { [RUNNING_SCHEDULES]?: Map<string, Schedules> })[RUNNING_SCHEDULES] ??=
    new Map());
  const names = directories.get(dir) ?? new Map();
  directories.set(dir, names);
  return names;
}
