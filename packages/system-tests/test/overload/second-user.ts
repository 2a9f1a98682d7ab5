/** A well-behaved user in a worker thread, so that the careless client's work does not count as its waiting time. */
import { Agent } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { httpCall } from '@quorate/testkit/processes/http-call';

export interface Experience {
  readonly waitsMs: readonly number[];
  readonly failures: readonly string[];
}

const PACE_MS = 10;
/** A call can take over ten seconds during the flood, if the member gets only a small share of a CPU. */
const PATIENCE_MS = 30_000;
const { address, token } = workerData as { readonly address: string; readonly token: string };
const headers = { authorization: `Bearer ${token}` };
const calls = [
  { method: 'PUT', path: '/key/bert', body: { value: '1' }, headers, agent: new Agent({ keepAlive: true }) },
  { method: 'POST', path: '/v3/kv/range', body: { key: btoa('bert') }, headers },
  { method: 'GET', path: '/readyz' },
] as const;
const waitsMs: number[] = [];
const failures: string[] = [];
const over = new AbortController();
parentPort?.once('message', () => over.abort());
while (!over.signal.aborted) {
  for (const call of calls) {
    const begunMs = performance.now();
    const result = await httpCall({ address, timeoutMs: PATIENCE_MS, ...call });
    waitsMs.push(performance.now() - begunMs);
    if (result.kind !== 'answer' || result.status >= 300) failures.push(`${call.path}: ${JSON.stringify(result)}`);
  }
  await delay(PACE_MS);
}
parentPort?.postMessage({ waitsMs, failures } satisfies Experience, []);
