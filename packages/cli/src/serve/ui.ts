/** `quorate ui`: serves the web page on loopback for a cluster elsewhere. */
import { printable } from '@quorate/server/common';
import { CallError, type PageServerOptions, startPageServer } from '@quorate/server/page';
import { withAdvice } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';
import { onStopSignals } from '../common/signals.js';
import type { CommandContext } from '../connection/client-command.js';
import { callSecurity } from '../connection/tls-options.js';

export async function serveUi(
  { io, addresses, tls, credentials, timeoutMs }: CommandContext,
  options: Pick<PageServerOptions, 'port' | 'isReadOnly'>,
): Promise<void> {
  const onFault = (error: unknown): void => io.err(`quorate: internal error: ${(error as Error).stack}\n`);
  const relay = { endpoints: () => addresses, security: await callSecurity(tls), credentials };
  const server = await startPageServer({ ...options, ...relay, timeoutMs, onFault }).catch((cause: Error) => {
    throw new CliFailure(EXIT.failed, `--port ${options.port} cannot be used: ${cause.message}`, { cause });
  });

  try {
    const { user, endpoint } = await server.relay.session(AbortSignal.timeout(timeoutMs)).catch((cause: unknown) => {
      if (!(cause instanceof CallError)) throw cause;
      const exitCode = cause.status === 503 ? EXIT.unavailable : EXIT.failed;
      throw new CliFailure(exitCode, withAdvice(printable(cause.message)), { cause });
    });

    const stopped = new Promise((resolve) => onStopSignals(['SIGINT', 'SIGTERM', 'SIGHUP'], resolve));
    const actor = endpoint === undefined ? "the directory's owner" : user;
    const who = actor === undefined ? '' : ` Anybody on this machine who has this address acts as ${printable(actor)}.`;
    io.out(
      `The web page of ${endpoint ?? 'the shared directory'} is at\n\n  ${server.url}\n\nCtrl-C stops it.${who}\n`,
    );
    await stopped;
  } finally {
    await server.close();
  }
}
