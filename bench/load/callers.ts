/**
 * Callers that put their own keys at a steady pace, and go on after a failure: through etcd's Go client, or through
 * connect().
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from '../etcd/systems.js';
import { clientOf } from '../jobs/quorate.js';

export const CALLERS = 8;
/** The pause after each put leaves the members CPU time, so that a wait measures the failover and not the load. */
const PAUSE_MS = 10;
const GO_CLIENT = path.join(ROOT, '.tools', 'go-client', 'callers');

/** Starts the callers. Resolves with the function that stops them. */
export type StartCallers = (
  endpoints: readonly string[],
  onResult: (caller: number, hasSucceeded: boolean) => void,
) => Promise<() => Promise<unknown>>;

/**
 * Builds a copy, because Go writes beside the source. The caches are those with which install-test-tools.sh builds
 * etcd.
 */
export function buildGoClient(): void {
  const cwd = path.dirname(GO_CLIENT);
  cpSync(path.join(ROOT, 'bench', 'load', 'go-client'), cwd, { recursive: true });
  const cache = path.join(ROOT, '.tools', 'cache', 'go');
  const caches = { GOPATH: cache, GOMODCACHE: path.join(cache, 'modules'), GOCACHE: path.join(cache, 'build') };
  const env = { ...process.env, ...caches, CGO_ENABLED: '0' };
  execFileSync('go', ['build', '-mod=mod', '-modcacherw', '-buildvcs=false', '-o', GO_CLIENT], { cwd, env });
}

export function goCallers(deadlineMs: number): StartCallers {
  return async (endpoints, onResult) => {
    const flags = [`-callers=${CALLERS}`, `-pause=${PAUSE_MS}ms`, `-deadline=${deadlineMs}ms`];
    const child = spawn(GO_CLIENT, [...flags, ...endpoints], { stdio: ['pipe', 'pipe', 'inherit'] });
    await once(child, 'spawn');
    const closed = once(child, 'close');
    createInterface(child.stdout).on('line', (line) => onResult(Number.parseInt(line, 10), line.endsWith('true')));
    return () => {
      child.stdin.end();
      return closed;
    };
  };
}

export const connectedCallers: StartCallers = async (endpoints, onResult) => {
  const library = await clientOf(ROOT);
  const store = await library.connect(endpoints);

  const over = new AbortController();
  const running = Array.from({ length: CALLERS }, async (_, caller) => {
    while (!over.signal.aborted) {
      const [{ status }] = await Promise.allSettled([store.kv.put(`node/${caller}`, '')]);
      onResult(caller, status === 'fulfilled');
      await sleep(PAUSE_MS);
    }
  });

  return () => {
    over.abort();
    return Promise.all([store.close(), ...running]);
  };
};
