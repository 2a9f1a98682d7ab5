/** Changes an installed project, so that the drill can hold a job, make a task fail and make the store write. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Project } from './projects.js';

/** A job runs while the file `HOLD_FILE` exists, and respects its signal, as a real job should. */
const JOBS = `
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store, Job } from 'quorate';

const exists = (variable: string) => existsSync(/* turbopackIgnore: true */ process.env[variable] ?? '');

export async function sendMail(job: Job<unknown>, { signal }: { signal: AbortSignal }) {
  if (exists('HOLD_FILE')) console.log('holding a job');
  while (exists('HOLD_FILE')) await sleep(50, undefined, { signal });
  console.log('mail v1', job.value);
}

export async function sendReport() {
  console.log('report v1');
}

export const probes = {
  broken() {
    if (!process.env.BROKEN_TASK) return;
    console.log('the broken task starts');
    throw new Error('the secret is missing');
  },
  // The log has reserved space, so small writes would notice a full disk only after a long time.
  async writer(store: Store, signal: AbortSignal) {
    while (process.env.FILLER_FILE && !signal.aborted) {
      if (exists('FILLER_FILE')) await store.kv.put('large', 'x'.repeat(2 ** 20)).catch(() => {});
      await sleep(50);
    }
  },
};
`;

export function jobsFileOf(project: Project, folder: string): string {
  return path.join(folder, path.dirname(project.store), 'jobs.ts');
}

export function replaceIn(file: string, old: string, replacement: string): void {
  const text = readFileSync(file, 'utf8');
  assert.ok(text.includes(old), `${file} lacks ${old}`);
  writeFileSync(file, text.replace(old, replacement));
}

export function addProbes(project: Project, folder: string): void {
  writeFileSync(jobsFileOf(project, folder), JOBS);

  const store = path.join(folder, project.store);
  replaceIn(store, '{ sendMail,', '{ probes, sendMail,');
  replaceIn(store, '  mail:', '  ...probes,\n  mail:');
  // Without `catchUp`, each restart would warn of a missed run.
  replaceIn(store, "'0 3 * * *', sendReport, {", "'* * * * * *', sendReport, { catchUp: true,");
}
