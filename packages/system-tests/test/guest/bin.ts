/**
 * `make test-guest`: runs the manual's commands under a real systemd and Docker, and cuts the power. The arguments name the parts.
 * With `--pause`, a failed step keeps its machine: each line of input runs there, and an empty line reads the step again and repeats it.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { Machine } from './machine.js';
import { prepareFiles, prepareImage } from './prepare.js';
import { PARTS, stepsOf } from './steps.js';

function say(text: unknown): void {
  process.stdout.write(`${text instanceof Error ? text.message : String(text)}\n`);
}

/** Returns whether the user wants to repeat the step. */
async function pause(machine: Machine): Promise<boolean> {
  say('paused');
  const input = createInterface(process.stdin);
  try {
    for await (const line of input) {
      if (line === '') return true;
      await machine.run(line).catch(say);
    }
    return false;
  } finally {
    input.close();
  }
}

async function runStep(machine: Machine, part: string, index: number, pauses: boolean): Promise<void> {
  await machine.start(part !== 'power-cuts');
  try {
    await machine.run(stepsOf(part)[index]?.script ?? 'false');
  } catch (error) {
    say(error);
    if (!(pauses && (await pause(machine)))) throw new Error(`FAILED: ${part}, step ${index + 1}`, { cause: error });
    await runStep(machine, part, index, pauses);
  }
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({ options: { pause: { type: 'boolean' } }, allowPositionals: true });
  if (positionals.some((part) => !PARTS.includes(part))) throw new Error(`The parts are ${PARTS.join(', ')}.`);
  const image = prepareImage();
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-guest-'));
  say(`The guest's output goes to ${folder}/host/output.log, which stays after a failure.`);
  prepareFiles(path.join(folder, 'host'));
  const machine = new Machine(image, folder);
  for (const part of positionals.length > 0 ? positionals : PARTS) {
    for (const [index, { title }] of stepsOf(part).entries()) {
      const startMs = performance.now();
      say(`${part}: ${title}`);
      if (title.startsWith('A new machine')) await machine.replace();
      await runStep(machine, part, index, values.pause === true);
      say(`  ok, ${Math.round((performance.now() - startMs) / 1000)} s`);
    }
  }
  await machine.cutPower();
  rmSync(folder, { recursive: true });
  say('All steps have passed.');
}

// An exit ends QEMU too.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
await main().catch((error: unknown) => {
  say(error);
  process.exit(1);
});
