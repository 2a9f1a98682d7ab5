/** Defines the options of `quorate certificates`. The implementation is loaded on demand. */

import { existsSync, realpathSync } from 'node:fs';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';

const DEFAULT_DIR = 'certificates';
const DAYS_MAX = 36_500;

interface Flags {
  readonly dir?: string;
  readonly host: readonly string[];
  readonly client: readonly string[];
  readonly revoke?: readonly string[];
  readonly days?: number;
  readonly json?: boolean;
}

export function addCertificates(program: Command, io: CliIo): void {
  program
    .command('certificates')
    .description(
      'Create a CA and issue member and client certificates. Run again to renew, add or revoke certificates.',
    )
    .argument(
      '[members...]',
      'names of the members to issue certificates for, matching their QUORATE_NAME (default: the members that already have certificates, or node1 to node3)',
    )
    .option(
      '--dir <directory>',
      'directory to store certificates in, suitable for QUORATE_TLS_DIR (default: ./certificates). With --revoke, the default is QUORATE_TLS_DIR if that variable is set',
    )
    .addOption(
      new Option(
        '--host <name>',
        'host name, wildcard or IP address to include in member certificates; may be repeated',
      )
        .argParser(collectList)
        .default([], "this machine's host name and localhost"),
    )
    .addOption(
      new Option('--client <user>', 'issue an additional client certificate for this user; may be repeated')
        .argParser(collectList)
        .default([], 'only client.crt, for the root user'),
    )
    .addOption(
      new Option(
        '--days <n>',
        'validity of member and client certificates, in days (default: 365 for new certificates, unchanged on renewal)',
      ).argParser(parseDays),
    )
    .addOption(
      new Option('--revoke <name>', 'revoke all certificates issued to this member or user; may be repeated')
        .argParser(collectList)
        .conflicts(['host', 'client', 'days']),
    )
    .option('--json', 'print the output as JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  quorate certificates\n  quorate certificates kv1 kv2 kv3 --host kv1.example.org --host kv2.example.org --host kv3.example.org\n' +
        '  quorate certificates --client alice --dir /etc/quorate/tls\n  quorate certificates --revoke alice',
    )
    .action((members: readonly string[], flags: Flags) => issueOrRevoke(io, members, flags));
}

async function issueOrRevoke(io: CliIo, members: readonly string[], flags: Flags): Promise<void> {
  const json = flags.json === true;
  const dirInUse = io.env['QUORATE_TLS_DIR'] || DEFAULT_DIR;

  if (flags.revoke !== undefined) {
    if (members.length > 0) {
      throw new CliFailure(EXIT.usage, `--revoke must be repeated for each name: use --revoke ${members[0]}`);
    }
    const { revoke } = await import('./revoke.js');
    // A revocation must reach the directory that the members read.
    await revoke(io, { dir: flags.dir ?? dirInUse, names: flags.revoke, json });
    return;
  }

  const { certificates } = await import('./certificates.js');
  await certificates(io, {
    ...flags,
    dir: flags.dir ?? DEFAULT_DIR,
    members,
    hosts: flags.host,
    clients: flags.client,
    json,
  });

  // A renewal in the wrong working directory succeeds with a new CA, while the certificates in use still expire.
  if (flags.dir === undefined && !(existsSync(dirInUse) && realpathSync(dirInUse) === realpathSync(DEFAULT_DIR))) {
    io.err(
      `warning: the certificates were written to ./${DEFAULT_DIR}, but QUORATE_TLS_DIR is ${dirInUse}. ` +
        'To renew or add certificates for an existing cluster, --dir must name the directory with its ca.key\n',
    );
  }
}

function collectList(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, ...value.split(',')];
}

function parseDays(value: string): number {
  const days = Number(value);
  if (!/^\d+$/.test(value) || days < 1 || days > DAYS_MAX) {
    throw new InvalidArgumentError(`Expected an integer from 1 to ${DAYS_MAX}.`);
  }
  return days;
}
