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
    .description("Serve a cluster's web UI locally at a secret URL. Press Ctrl-C to stop.")
    .addOption(endpointOption('Repeat this option to add members for failover'))
    .addOption(timeoutOption('timeout for each request from the web UI', DEFAULT_TIMEOUT_MS, '30s'))
    .option('--port <number>', 'local port to listen on, bound to 127.0.0.1 (default: any free port)', parsePort)
    .option('--read-only', 'reject all writes')
    .configureHelp({ showGlobalOptions: false })
    .action(async (options: ClientFlags & { readonly port?: string; readonly readOnly?: boolean }) => {
      const { serveUi } = await import('./ui.js');
      const { port = 0, readOnly: isReadOnly, copy } = options;
      await serveUi(contextOf(io, options), { port: Number(port), isReadOnly, copy: copy?.about });
    });
  addExamples(
    command,
    'quorate ui --endpoint 10.0.0.1:8888,10.0.0.2:8888,10.0.0.3:8888',
    'quorate ui --endpoint ./data',
    'quorate ui --offline backup.db',
    'quorate ui --endpoint db1:8888 --cacert ca.crt --cert anna.crt --key anna.key --read-only',
  );
}
