/**
 * Reads the scripts of `make test-guest` and `make test-kubelet`. In a script,
 * - a line `## TITLE` begins a step, which gets a new machine if its title begins with "A new machine";
 * - the text before the first step, and the suite's common scripts, run before each step;
 * - a line `manual 'HEADING' STEP` stands for those commands of the suite's page, or of a page named after STEP.
 *   The word `systemd` after the page chooses the step's block for systemd.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { Page } from '../common/example-cluster.js';
import { ROOT } from '../deploy/tools.js';

export const SCRIPTS = path.join(ROOT, 'packages', 'system-tests', 'test', 'guest');
const MANUAL = /^ *manual '(.+)' (\d)(?: (\S+)(?: (systemd))?)?$/gm;

export interface Suite {
  /** The name of a page in docs/operating. */
  readonly page: string;
  /** The scripts' directory in SCRIPTS. */
  readonly folder: string;
  readonly common: readonly string[];
  readonly parts: readonly string[];
}

export const GUEST: Suite = {
  page: 'deploying',
  folder: '.',
  common: ['common'],
  parts: ['unit', 'containers', 'power-cuts'],
};
export const KUBELET: Suite = {
  page: 'kubernetes',
  folder: 'kubelet',
  common: ['../common', 'release'],
  parts: ['failures', 'scaling', 'password', 'restore', 'force', 'upgrade'],
};

export interface Step {
  readonly title: string;
  readonly script: string;
}

/** A caller that passes `pages` can ask them afterwards for the commands that no step has taken. */
export function stepsOf(suite: Suite, part: string, pages: ReadonlyMap<string, Page> = new Map()): readonly Step[] {
  const [preamble, ...steps] = [...suite.common, part]
    .map((name) => readFileSync(path.join(SCRIPTS, suite.folder, `${name}.sh`), 'utf8'))
    .join('')
    .replace(MANUAL, (_, heading: string, step: string, name: string = suite.page, system?: 'systemd') =>
      // `bash -e` overlooks a failure on the left of `&&`, so each chain gets a check of its own.
      (pages.get(name) ?? new Page(name))
        .commands(heading, Number(step), system)
        .replace(/&&\s[^]*?(?<![&|\\])\n/g, '$&test $? = 0\n'),
    )
    .split(/^## /m);
  return steps.map((text) => ({ title: text.slice(0, text.indexOf('\n')), script: `${preamble}# ${text}` }));
}
