/** `quorate ui`: serves the web page on loopback for a cluster elsewhere. */
import { printable } from '@quorate/server/common';
import { CallError, type PageServerOptions, startPageServer } from '@quorate/server/page';
import { withAdvice } from '../common/advice.js';
import { CliFailure, EXIT, faultPrinter } from '../common/io.js';
import { onStopSignals } from '../common/signals.js';
import type { CommandContext } from '../connection/client-command.js';
import { callSecurity } from '../connection/tls-options.js';

export async function serveUi(
  { io, addresses, tls, credentials, timeoutMs }: CommandContext,
  options: Pick<PageServerOptions, 'port' | 'isReadOnly' | 'copy'>,
): Promise<void> {
  const onFault = faultPrinter(io);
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
    const power = options.copy === undefined ? actor && `acts as ${printable(actor)}` : 'can read all its data';
    const who = power === undefined ? '' : ` Anybody on this machine who has this address ${power}.`;
    const subject = options.copy?.source ?? endpoint ?? 'the shared directory';
    io.out(`The web page of ${subject} is at\n\n  ${server.url}\n\nCtrl-C stops it.${who}\n`);
    await stopped;
  } finally {
    await server.close();
  }
}
