/** Runs a command of `quorate` that serves the web page. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { waitUntil } from '@quorate/testkit';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

/** Starts a command, and resolves with the address of the page that it prints. */
export async function pageOf(
  t: TestContext,
  ...argv: readonly string[]
): Promise<{ url: string; stop: () => Promise<unknown> }> {
  const child = spawn(process.execPath, [BIN, ...argv], { env: {} });
  const exited = once(child, 'exit');
  const stop = async (): Promise<unknown> => {
    child.kill('SIGINT');
    return (await exited)[0];
  };
  t.after(stop);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  const url = await waitUntil(() => /^ {2}(http:\S+\/)\n/m.exec(output)?.[1], 'the address', {
    evidence: () => output,
  });
  return { url, stop };
}
