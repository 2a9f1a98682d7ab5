/** `quorate playground`: starts the cluster and the server of its page, and runs them until a signal arrives. */
import { realpathSync } from 'node:fs';
import { type PageServer, startPageServer } from '@quorate/server/page';
import { serverProblem } from '@quorate/server/runtime/node-version';
import { CliFailure, type CliIo, EXIT, faultPrinter } from '../common/io.js';
import { onStopSignals } from '../common/signals.js';
import { callsOf } from './calls.js';
import { Playground } from './playground.js';

export interface CommandOptions {
  readonly members: number;
  readonly port?: string;
  /** The election timeout in milliseconds. */
  readonly electionTimeout: number;
}

export async function runPlayground(io: CliIo, { members, port, electionTimeout }: CommandOptions): Promise<void> {
  const problem = serverProblem(process.versions);
  if (problem !== undefined) throw new CliFailure(EXIT.failed, problem);

  const stopped = new Promise<'stopped'>((resolve) => {
    onStopSignals(['SIGINT', 'SIGTERM', 'SIGHUP'], () => resolve('stopped'));
  });

  // Members run in another working directory, and npm starts this program through a link.
  const program = realpathSync(process.argv[1] ?? '');
  let playground: Playground;
  try {
    playground = new Playground({ program, members, electionMs: electionTimeout });
  } catch (cause) {
    fail('cannot create a temporary directory for the playground', cause);
  }

  let page: PageServer | undefined;
  try {
    page = await startPageServer({
      port: Number(port ?? 0),
      isPlayground: true,
      endpoints: () => playground.endpoints,
      calls: callsOf(playground),
      // A removal waits for up to five election timeouts.
      timeoutMs: 30_000 + 5 * electionTimeout,
      onFault: faultPrinter(io),
    }).catch((cause: unknown) => fail(`--port ${port} cannot be used`, cause));

    io.out(`Starting ${members} members in ${playground.dir}\n`);
    const started = playground.start().catch((cause: unknown) => fail('the cluster did not start', cause));
    if ((await Promise.race([started, stopped])) === 'stopped') return;

    io.out(
      `\nOpen the playground in a browser:\n\n  ${page.url}#/playground\n\nPress Ctrl-C to stop the members and delete their data.\n`,
    );
    await stopped;
  } finally {
    await page?.close();
    await playground.close();
  }
}

function fail(what: string, cause: unknown): never {
  throw new CliFailure(EXIT.failed, `${what}: ${(cause as Error).message}`, { cause });
}
