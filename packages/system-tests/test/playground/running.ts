/**
 * Runs `quorate playground` as a process, with a temporary directory of its own, and follows its state as the page
 * does.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { waitUntil } from '@quorate/testkit';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import type { PlaygroundState, PlaygroundUpdate } from '@quorate/ui/protocol/playground';

const PROGRAM = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
/** Three members at a pace that a busy machine can keep. */
const QUICK = ['--members', '3', '--election-timeout', '1s'];

export interface Launched {
  readonly process: ChildProcess;
  /** Resolves with the exit code. */
  readonly exited: Promise<number | null>;
  readonly output: () => string;
  /** Lists what the playground has in its temporary directory. */
  readonly files: () => readonly string[];
}

export interface Running extends Launched {
  /** The printed address. */
  readonly url: string;
  readonly page: PageClient;
  /** Resolves with the first state that meets the condition. */
  readonly until: (condition: (state: PlaygroundState) => boolean) => Promise<PlaygroundState>;
}

export function launchPlayground(t: TestContext, args: readonly string[] = QUICK, env: object = {}): Launched {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-test-playground-'));
  const child = spawn(process.execPath, [PROGRAM, 'playground', ...args], { env: { TMPDIR: dir, ...env } });
  const exited = once(child, 'close').then(([code]) => code as number | null);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  t.after(async () => {
    child.kill('SIGTERM');
    await exited;
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
  });
  return { process: child, exited, output: () => output, files: () => readdirSync(dir) };
}

export async function startPlayground(t: TestContext, args?: readonly string[], env?: object): Promise<Running> {
  const launched = launchPlayground(t, args, env);
  const evidence = launched.output;
  const url = await waitUntil(() => /http:\S+(?=\n)/.exec(evidence())?.[0], 'the address', {
    evidence,
    timeoutMs: 60_000,
  });
  const page = new PageClient(url.replace(/#.*/, ''));
  const until: Running['until'] = async (condition) => {
    const stream = await page.stream('playground');
    let state: PlaygroundState | undefined;
    const met = async (): Promise<PlaygroundState | false> => {
      ({ state } = (await stream.next()) as PlaygroundUpdate);
      return condition(state) && state;
    };
    const options = { evidence: () => `${JSON.stringify(state)}\n${evidence()}`, timeoutMs: 60_000 };
    return await waitUntil(met, condition.toString(), options).finally(() => stream.close());
  };
  return { ...launched, url, page, until };
}

/** True if a leader and its followers are all the members, and all of them vote. */
export function isWhole({ members, leader }: PlaygroundState): boolean {
  return members.every(
    (one) => one.process === 'running' && one.leader === leader && leader !== undefined && one.role !== 'learner',
  );
}
