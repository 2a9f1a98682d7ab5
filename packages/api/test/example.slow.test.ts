/**
 * Runs the endless programs in `examples/`, and kills processes meanwhile. guide.slow.test.ts runs the other examples.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { connect } from '@quorate/client';
import { EtcdServers, freePorts, ProcessCluster, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { QUORATE, userFolder } from './user-folder.js';

const EXAMPLES = fileURLToPath(new URL('../../../../examples', import.meta.url));

/** Runs several processes of together.mjs and collects their output. */
class Together {
  readonly #folder = userFolder();
  readonly #env: Readonly<Record<string, string>>;
  readonly #processes = new Map<number, ChildProcess>();
  readonly lines: string[] = [];

  constructor(env: Readonly<Record<string, string>>) {
    this.#env = env;
    copyFileSync(path.join(EXAMPLES, 'together.mjs'), path.join(this.#folder, 'together.mjs'));
  }

  start(number: number): void {
    const env = { ...process.env, ...this.#env };
    const child = spawn(process.execPath, ['together.mjs', String(number)], { cwd: this.#folder, env });
    this.#processes.set(number, child);
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => this.lines.push(...text.trimEnd().split('\n')));
    }
  }

  async end(number: number, signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#processes.get(number);
    assert.ok(child);
    this.#processes.delete(number);
    const ended = new Promise<number | null>((resolve) => child.once('exit', resolve));
    child.kill(signal);
    return await ended;
  }

  /**
   * For each output line that matches `pattern`, returns the number of the process that printed it, in output order.
   */
  saying(pattern: RegExp): readonly number[] {
    return this.lines.flatMap((line) => (pattern.test(line) ? [Number(/process (\d)/.exec(line)?.[1])] : []));
  }

  counts(): readonly number[] {
    return this.lines.flatMap((line) => [...line.matchAll(/ counted (\d+)$/g)].map(([, count]) => Number(count)));
  }

  async stop(): Promise<void> {
    for (const number of this.#processes.keys()) await this.end(number, 'SIGKILL');
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Kills the leader, and checks that another process takes over and that the survivors keep counting. */
async function survivesItsLeader(together: Together, numbers: readonly number[]): Promise<void> {
  for (const number of numbers) together.start(number);
  const hasCounted = (number: number, after: number): boolean =>
    together
      .saying(/ counted /)
      .slice(after)
      .includes(number);
  await waitUntil(() => together.saying(/ leads$/).length > 0 && numbers.every((number) => hasCounted(number, 0)));
  const first = together.saying(/ leads$/).at(-1) ?? 0;
  await together.end(first, 'SIGKILL');
  const before = together.saying(/ counted /).length;
  const others = numbers.filter((number) => number !== first);
  await waitUntil(
    () => together.saying(/ leads$/).at(-1) !== first && others.every((number) => hasCounted(number, before)),
  );
  // A killed process may have incremented the counter without printing the new value. The printed values may therefore
  // have gaps, but no duplicates.
  const counts = together.counts();
  assert.equal(new Set(counts).size, counts.length);
  assert.ok(Math.max(...counts) <= counts.length + 1, 'numbers are missing');
  const codes = await Promise.all(others.map((number) => together.end(number, 'SIGTERM')));
  assert.deepEqual(
    codes,
    others.map(() => 0),
    together.lines.slice(-10).join('\n'),
  );
}

const running: Together[] = [];
after(() => Promise.all(running.map((together) => together.stop())));

test('the example runs in three processes, each with an embedded member', async () => {
  const ports = await freePorts(3);
  const together = new Together({ CLUSTER: ports.map((port) => `127.0.0.1:${port}`).join(',') });
  running.push(together);
  await survivesItsLeader(together, [1, 2, 3]);
});

test('the example runs in two client processes, and both use the stored settings', async () => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const together = new Together({ STORE: servers.endpoints.join(',') });
  running.push(together);
  try {
    const store = await connect(servers.endpoints);
    await store.value('together/settings').json().put({ pauseMs: 50 });
    await store.close();
    await survivesItsLeader(together, [1, 2]);
    assert.ok(together.saying(/ pauses for 50 ms$/).length >= 2);
  } finally {
    await servers.stop();
  }
});

test('failover.mjs keeps counting without gaps or duplicates when the leader is killed', async (t) => {
  const cluster = await ProcessCluster.start({ size: 3, command: () => [process.execPath, QUORATE, 'serve'] });
  t.after(() => cluster.stop());
  const leader = await cluster.leader();
  // The client begins at the first endpoint, so it also loses its connection.
  const endpoints = [...new Set([leader.address, ...cluster.addresses()])].join(',');
  const program = readFileSync(path.join(EXAMPLES, 'failover.mjs'), 'utf8');
  const cwd = userFolder();
  writeFileSync(path.join(cwd, 'failover.mjs'), program.replace(/localhost:8888[^']*/, endpoints));
  const child = spawn(process.execPath, ['failover.mjs'], { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(cwd, { recursive: true, force: true });
  });
  const counts: number[] = [];
  for await (const line of createInterface({ input: child.stdout })) {
    if (line === 'unavailable' || line === 'outcome-unknown') continue;
    counts.push(Number(line));
    if (counts.length === 2) await leader.kill();
    if (counts.length === 6) break;
  }
  assert.deepEqual(counts, [1, 2, 3, 4, 5, 6]);
});
