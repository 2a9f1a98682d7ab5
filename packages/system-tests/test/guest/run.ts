/**
 * Runs the steps of a suite. The command line names the parts. With `--pause`, a failed step keeps its machine: each
 * line of input runs where the steps run, and an empty line reads the step again and repeats it.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { prepareFiles, prepareImage } from './prepare.js';
import { type Suite, stepsOf } from './steps.js';

/** The place in which a suite's scripts run. */
export interface Stage {
  /** Called before each attempt at a step. */
  readonly before?: (part: string, title: string) => Promise<void>;
  readonly run: (script: string) => Promise<void>;
  readonly close: () => Promise<void>;
}

function say(text: unknown): void {
  process.stdout.write(`${text instanceof Error ? text.message : String(text)}\n`);
}

export async function timed(title: string, work: () => Promise<void>): Promise<void> {
  const startMs = performance.now();
  say(title);
  await work();
  say(`  ok, ${Math.round((performance.now() - startMs) / 1000)} s`);
}

/** Returns whether the user wants to repeat the step. */
async function pause(stage: Stage): Promise<boolean> {
  say('paused');
  const input = createInterface(process.stdin);
  try {
    for await (const line of input) {
      if (line === '') return true;
      await stage.run(line).catch(say);
    }
    return false;
  } finally {
    input.close();
  }
}

function commandLine({ parts }: Suite): { readonly parts: readonly string[]; readonly pauses: boolean } {
  const { values, positionals } = parseArgs({ options: { pause: { type: 'boolean' } }, allowPositionals: true });
  if (positionals.some((part) => !parts.includes(part))) throw new Error(`The parts are ${parts.join(', ')}.`);
  return { parts: positionals.length > 0 ? positionals : parts, pauses: values.pause === true };
}

/** Checks the command line, and does all that needs a download. Returns the run's directory. */
export function prepare(suite: Suite): string {
  commandLine(suite);
  prepareImage();
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-guest-'));
  say(`The output goes to ${folder}/host/output.log, which stays after a failure.`);
  prepareFiles(path.join(folder, 'host'));
  return folder;
}

export async function runParts(suite: Suite, folder: string, stage: Stage): Promise<void> {
  const { parts, pauses } = commandLine(suite);
  const runStep = async (part: string, index: number): Promise<void> => {
    const { title = '', script = 'false' } = stepsOf(suite, part)[index] ?? {};
    await stage.before?.(part, title);
    try {
      await stage.run(script);
    } catch (error) {
      say(error);
      const repeats = pauses && (await pause(stage));
      if (!repeats) throw new Error(`FAILED: ${part}, step ${index + 1}`, { cause: error });
      await runStep(part, index);
    }
  };
  for (const part of parts) {
    for (const [index, { title }] of stepsOf(suite, part).entries()) {
      await timed(`${part}: ${title}`, () => runStep(part, index));
    }
  }
  await stage.close();
  rmSync(folder, { recursive: true });
  say('All steps have passed.');
}

export async function main(work: () => Promise<void>): Promise<void> {
  // An exit ends QEMU too.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  await work().catch((error: unknown) => {
    say(error);
    process.exit(1);
  });
}
