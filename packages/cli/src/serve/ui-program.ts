/** The definition of `quorate ui`. */
import type { Command } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, contextOf, timeoutOption } from '../connection/client-command.js';
import { addUserOption } from '../connection/credentials.js';
import { endpointOption } from '../connection/endpoint-option.js';
import { DEFAULT_TIMEOUT_MS } from '../connection/endpoints.js';
import { addTlsOptions } from '../connection/tls-options.js';

export function addUi(program: Command, io: CliIo, parsePort: (value: string) => string): void {
  const command = addUserOption(addTlsOptions(program.command('ui')))
    .description('Serve the web page of a cluster on this machine, at a secret address. Ctrl-C stops it.')
    .addOption(endpointOption('member to connect to; may be repeated: the next one is tried if a retry is safe'))
    .addOption(timeoutOption('time limit for each request of the page', DEFAULT_TIMEOUT_MS, '30s'))
    .option('--port <number>', 'port on 127.0.0.1 (default: a free one)', parsePort)
    .option('--read-only', 'refuse every write')
    .configureHelp({ showGlobalOptions: false })
    .action(async (options: ClientFlags & { readonly port?: string; readonly readOnly?: boolean }) => {
      const { serveUi } = await import('./ui.js');
      await serveUi(contextOf(io, options), { port: Number(options.port ?? 0), isReadOnly: options.readOnly });
    });
  addExamples(
    command,
    'quorate ui --endpoint 10.0.0.1:8888,10.0.0.2:8888,10.0.0.3:8888',
    'quorate ui --endpoint ./data',
    'quorate ui --endpoint db1:8888 --cacert ca.crt --cert anna.crt --key anna.key --read-only',
  );
}
