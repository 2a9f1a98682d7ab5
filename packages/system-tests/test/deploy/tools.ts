/** Runs the tools that check the files in deploy/. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { findTool, optionalTool } from '@quorate/testkit/common/tools';

export const ROOT: string = fileURLToPath(new URL('../../../../..', import.meta.url));
export const DEPLOY: string = path.join(ROOT, 'deploy');
export const CHART: string = path.join(DEPLOY, 'helm', 'quorate');

const run = promisify(execFile);

export class Tool {
  readonly file: string;

  constructor(file: string) {
    this.file = file;
  }

  /** Runs a program and returns its output. Rejects with all of the output if the exit code is not 0. */
  async run(...words: readonly string[]): Promise<string> {
    try {
      const { stdout } = await run(this.file, words, { maxBuffer: 64 * 1024 * 1024 });
      return stdout;
    } catch (error) {
      const { stdout, stderr } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`${path.basename(this.file)} ${words.join(' ')}\n${stdout ?? ''}${stderr ?? ''}`, {
        cause: error,
      });
    }
  }
}

/** Finds a program. If it is missing, skips the test and returns undefined. */
export function toolFor(test: TestContext, name: string): Tool | undefined {
  return optionalTool(test, name) ? new Tool(findTool(name) ?? name) : undefined;
}
