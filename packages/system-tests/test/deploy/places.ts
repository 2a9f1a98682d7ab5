/**
 * Simulates containers and machines with local processes. Each place has a loopback address of its own (see
 * place-network.ts), and directories for its mounts. Processes get the environment and arguments of the shipped files,
 * with only the paths rewritten:
 *
 *     QUORATE_DATA_DIR=/data/member      /tmp/…/node1/data/member
 */
import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { type HttpCall, type HttpResult, ProcessMember, shortLived } from '@quorate/testkit';
import type { Caller } from './callers.js';

export type Env = Readonly<Record<string, string>>;
/** Local directories by their mount points. */
export type Mounts = Readonly<Record<string, string>>;

/** A member's first call with a password waits for the hash, which takes seconds on a busy machine. */
const CALL_TIMEOUT_MS = 15_000;

export const ON_LINUX = { skip: process.platform !== 'linux' && 'each member needs a loopback address of its own' };

/** Replaces a file in one step, because running processes may read it. */
export function replaceFile(file: string, content: string | Uint8Array): void {
  writeFileSync(`${file}.new`, content);
  renameSync(`${file}.new`, file);
}

/** The addresses and host names that places share. */
export class Network {
  /** A random range of loopback addresses, chosen to make clashes with other listeners on this machine unlikely. */
  readonly #range = `127.${randomInt(64, 250)}.${randomInt(1, 250)}`;
  readonly #addresses = new Map<string, string>();
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(path.join(folder, 'bin'));
    const words = shortLived('quorate').map((word) => `'${word}'`);
    writeFileSync(path.join(folder, 'bin', 'quorate'), `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`, { mode: 0o755 });
    this.publish({});
  }

  addressOf(name: string): string {
    const address = this.#addresses.get(name) ?? `${this.#range}.${this.#addresses.size + 1}`;
    this.#addresses.set(name, address);
    return address;
  }

  /** Sets all host names. Each resolves to the addresses of the named places. */
  publish(hosts: Readonly<Record<string, readonly string[]>>): void {
    const resolved = Object.entries(hosts).map(([host, names]) => [host, names.map((name) => this.addressOf(name))]);
    replaceFile(path.join(this.#folder, 'hosts.json'), JSON.stringify(Object.fromEntries(resolved)));
  }

  /** The variables that put a process into this network, with `quorate` on its path. */
  envOf(name: string): Env {
    return {
      PATH: `${path.join(this.#folder, 'bin')}${path.delimiter}${process.env['PATH'] ?? ''}`,
      NODE_OPTIONS: `--import=${new URL('place-network.js', import.meta.url).href}`,
      PLACE_ADDRESS: this.addressOf(name),
      PLACE_HOSTS: path.join(this.#folder, 'hosts.json'),
    };
  }
}

/** A container or machine. */
export class Place {
  readonly name: string;
  readonly #network: Network;
  readonly #mounts: Mounts;
  readonly #env: Env;

  constructor(network: Network, name: string, mounts: Mounts, env: Env) {
    this.name = name;
    this.#network = network;
    this.#mounts = mounts;
    for (const folder of Object.values(mounts)) mkdirSync(folder, { recursive: true });
    const local = Object.entries(env).map(([variable, text]) => [variable, this.path(text)] as const);
    this.#env = { ...network.envOf(name), ...Object.fromEntries(local) };
  }

  /** Returns the path on this machine for a path in the place, and any other text as it is. */
  path(inside: string): string {
    return inside.replace(/^(--[\w-]+=|file:\/\/)?(\/.*)$/, (_all, flag: string | undefined, file: string) => {
      if (file === '/usr/local/bin/node') return process.execPath;
      if (file === '/usr/local/bin/quorate') return 'quorate';
      const mount = Object.entries(this.#mounts).find(([point]) => `${file}/`.startsWith(`${point}/`));
      return `${flag ?? ''}${mount === undefined ? file : mount[1] + file.slice(mount[0].length)}`;
    });
  }

  /** Runs a command in the place, and returns its output. Rejects if the command fails. */
  async run(command: readonly string[], options: { readonly signal?: AbortSignal } = {}): Promise<string> {
    const [program = '', ...words] = command.map((word) => this.path(word));
    const { stdout } = await promisify(execFile)(program, words, { env: this.#env, ...options });
    return stdout;
  }

  /** Creates the place's server process. Tests reach it through `caller`, and wipe() removes the whole mount `data`. */
  member(command: readonly string[], data: string, caller: Caller): ProcessMember {
    const host = this.#network.addressOf(this.name);
    return new (class extends ProcessMember {
      override call(call: Omit<HttpCall, 'address'>): Promise<HttpResult> {
        return caller({ ...call, address: this.address, timeoutMs: CALL_TIMEOUT_MS });
      }
    })({
      name: this.name,
      address: `${host}:2379`,
      peerAddress: `${host}:2380`,
      dataDirectory: this.path(data),
      command: command.map((word) => this.path(word)),
      workingFolder: path.dirname(this.path(data)),
      env: this.#env,
    });
  }
}
