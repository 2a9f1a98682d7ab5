/** Defines the options of `quorate certificates`. The implementation is loaded on demand. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from './io.js';

const DAYS_MAX = 36_500;

interface Flags {
  readonly dir: string;
  readonly host: readonly string[];
  readonly client: readonly string[];
  readonly days?: number;
  readonly json?: boolean;
}

export function addCertificates(program: Command, io: CliIo): void {
  program
    .command('certificates')
    .description('Make a CA, and certificates for members and clients. Run it again to renew them, or to add more.')
    .argument('[members...]', 'SERVICE_RAFT_NODE_ID of each member (default: those in the folder, or node1 to node3)')
    .option('--dir <folder>', 'folder for the files, which QUORATE_TLS_DIR then names', 'certificates')
    .addOption(
      new Option('--host <name>', 'host name or IP address at which members are reached; may be repeated')
        .argParser(gather)
        .default([], "this machine's, and localhost"),
    )
    .addOption(
      new Option('--client <user>', 'a further client, by the name of its user; may be repeated')
        .argParser(gather)
        .default([], 'only client.crt, for the user root'),
    )
    .addOption(
      new Option('--days <n>', 'validity, except that of the CA (default: as before, or 365)').argParser(parseDays),
    )
    .option('--json', 'answer as JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  quorate certificates\n  quorate certificates kv1 kv2 kv3 --host kv1.example.org --host kv2.example.org --host kv3.example.org\n' +
        '  quorate certificates --client alice --dir /etc/quorate/tls',
    )
    .action(async (members: readonly string[], flags: Flags) => {
      const { certificates } = await import('./certificates.js');
      await certificates(io, {
        ...flags,
        members,
        hosts: flags.host,
        clients: flags.client,
        json: flags.json === true,
      });
    });
}

function gather(value: string, previous: readonly string[]): readonly string[] {
  return [...previous, ...value.split(',')];
}

function parseDays(value: string): number {
  const days = Number(value);
  if (!/^\d+$/.test(value) || days < 1 || days > DAYS_MAX) {
    throw new InvalidArgumentError(`A whole number from 1 to ${DAYS_MAX}.`);
  }
  return days;
}
