/**
 * Simulates containers and machines with local processes, each with its own loopback address and volume folder. The environment comes
 * from the manifest, with host names, addresses and paths rewritten as follows:
 *
 *     SERVER_ADDRESS=:2379                     127.83.201.1:2379
 *     SERVICE_RAFT_JOIN_ADDR=node1:2379,…      127.83.201.1:2379,…
 *     SERVICE_RAFT_STORE_DIR=/data/member      /tmp/…/node1/data/member
 */
import { randomInt } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { ProcessMember } from '@quorate/replica/testing';
import { shortLivedCommand } from '../processes/support.js';

export type Env = Readonly<Record<string, string>>;

/** A random range of loopback addresses, chosen to make clashes with other listeners on this machine unlikely. */
const NETWORK = `127.${randomInt(64, 250)}.${randomInt(1, 250)}`;
let placesSoFar = 0;

export interface PlaceOptions {
  /** Host name that other containers use to reach this one. */
  readonly name: string;
  /** Local folder that holds the mounted volumes. */
  readonly folder: string;
  /** Mount points inside the container. The first one holds the data. */
  readonly mounts: readonly string[];
}

/** A container or machine with a host name. */
export class Place {
  readonly name: string;
  readonly address: string;
  readonly #folder: string;
  readonly #mounts: readonly string[];

  constructor({ name, folder, mounts }: PlaceOptions) {
    placesSoFar += 1;
    this.name = name;
    this.address = `${NETWORK}.${placesSoFar}`;
    this.#folder = path.join(folder, name);
    this.#mounts = mounts;
    this.mount();
  }

  /** Creates any missing mount folders. */
  mount(): void {
    for (const mount of this.#mounts) mkdirSync(this.path(mount), { recursive: true });
  }

  /** Returns the path on this machine for a path in the container. */
  path(inside: string): string {
    const isMounted = this.#mounts.some((mount) => inside === mount || inside.startsWith(`${mount}/`));
    return isMounted ? path.join(this.#folder, inside) : inside;
  }

  /**
   * Rewrites an environment value or command argument to use this machine's addresses and paths. `hostOf` resolves a host name, and
   * returns undefined for any other text.
   */
  value(text: string, hostOf: (name: string) => string | undefined): string {
    const words = text.split(',').map((word) => {
      const [, scheme = '', host = '', port] = /^(http:\/\/)?([\w.-]*):(\d+)$/.exec(word) ?? [];
      if (port === undefined) return this.path(word);
      const address = host === '' || host === 'localhost' ? this.address : hostOf(host);
      return address === undefined ? word : `${scheme}${address}:${port}`;
    });
    return words.join(',');
  }

  env(env: Env, hostOf: (name: string) => string | undefined): Env {
    return Object.fromEntries(Object.entries(env).map(([name, text]) => [name, this.value(text, hostOf)]));
  }

  /**
   * Creates a `quorate serve` process. `env` must already use local addresses and paths (see env()). The whole data volume counts as the
   * process's data folder.
   */
  member(env: Env): ProcessMember {
    const [data = '/'] = this.#mounts;
    return new ProcessMember({
      name: this.name,
      address: env['SERVER_ADDRESS'] ?? '',
      peerAddress: env['SERVICE_RAFT_ADDR'] ?? '',
      dataFolder: this.path(data),
      command: shortLivedCommand(),
      workingFolder: this.#folder,
      env,
    });
  }
}
