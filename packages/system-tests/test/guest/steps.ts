/**
 * Reads the scripts of `make test-guest`. In a script,
 * - a line `## TITLE` begins a step, which gets a new machine if its title begins with "A new machine";
 * - the text before the first step, and common.sh, run before each step;
 * - a line `manual 'HEADING' STEP` stands for those commands of docs/operating/deploying.md.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../deploy/tools.js';
import { Page } from '../processes/example-cluster.js';

export const SCRIPTS = path.join(ROOT, 'packages', 'system-tests', 'test', 'guest');
export const PARTS: readonly string[] = ['unit', 'containers', 'power-cuts'];

export interface Step {
  readonly title: string;
  readonly script: string;
}

export function stepsOf(part: string, page: Page = new Page('deploying')): readonly Step[] {
  const [preamble, ...steps] = ['common', part]
    .map((name) => readFileSync(path.join(SCRIPTS, `${name}.sh`), 'utf8'))
    .join('')
    .replace(/^ *manual '(.+)' (\d)$/gm, (_, heading: string, step: string) =>
      // `bash -e` overlooks a failure on the left of `&&`, so each line gets a check of its own.
      page.commands(heading, Number(step)).replace(/&&.*[^\\\n]\n/g, '$&test $? = 0\n'),
    )
    .split(/^## /m);
  return steps.map((text) => ({ title: text.slice(0, text.indexOf('\n')), script: `${preamble}# ${text}` }));
}
