/** A Node.js process whose output a test can wait for. The process is killed when the test ends. */
import { type ChildProcessWithoutNullStreams, type SpawnOptionsWithoutStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { waitUntil } from '@quorate/testkit';

export class NodeProcess {
  readonly child: ChildProcessWithoutNullStreams;
  /** The exit code, once all output is read. */
  readonly ended: Promise<number | null>;
  /** Standard output and standard error so far. */
  output = '';

  constructor(t: TestContext, args: readonly string[], options: SpawnOptionsWithoutStdio = {}) {
    this.child = spawn(process.execPath, args, options);
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    }
    this.ended = once(this.child, 'close').then(() => this.child.exitCode);
    t.after(() => this.kill());
  }

  prints(pattern: RegExp): Promise<RegExpExecArray> {
    return waitUntil(() => pattern.exec(this.output) ?? false, `the process prints ${pattern}`, {
      evidence: () => this.output,
    });
  }

  async kill(): Promise<void> {
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit');
  }
}
