/**
 * A latency probe that repeatedly writes and reads one small key from a separate process. When stopped, it reports its
 * failures and its median and worst latency.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { SERVICES } from '@quorate/proto';
import { EtcdClient } from './etcd-client.js';

const { Put, Range } = SERVICES['etcdserverpb.KV'];
const FILE = fileURLToPath(import.meta.url);
const PAUSE_MS = 20;

export interface ProbeResult {
  readonly calls: number;
  readonly failures: readonly string[];
  readonly medianMs: number;
  readonly worstMs: number;
}

export class Probe {
  readonly #process: ChildProcess;

  constructor(endpoint: string) {
    this.#process = fork(FILE, [endpoint]);
  }

  async stop(): Promise<ProbeResult> {
    const answer = once(this.#process, 'message');
    this.#process.send('stop');
    const [result] = (await answer) as [ProbeResult];
    return result;
  }

  kill(): void {
    this.#process.kill('SIGKILL');
  }
}

async function run(endpoint: string): Promise<void> {
  const client = new EtcdClient(endpoint);
  const key = Buffer.from('probe');
  const times: number[] = [];
  const failures: string[] = [];
  const stopped = new AbortController();
  process.once('message', () => stopped.abort());
  const timed = async (call: Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await call.catch((error: Error) => failures.push(error.message));
    times.push(performance.now() - startMs);
  };
  while (!stopped.signal.aborted) {
    await timed(client.call(Put, { key, value: key }));
    await timed(client.call(Range, { key }));
    await delay(PAUSE_MS);
  }
  client.close();
  times.sort((a, b) => a - b);
  const [medianMs = 0, worstMs = 0] = [times[times.length >> 1], times.at(-1)];
  process.send?.({ calls: times.length, failures, medianMs, worstMs } satisfies ProbeResult);
}

const [, program, endpoint] = process.argv;
if (program === FILE && endpoint !== undefined) await run(endpoint);
