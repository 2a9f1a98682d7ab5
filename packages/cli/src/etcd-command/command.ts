/** `quorate-etcd`: starts a member from etcd's flags and ETCD_* variables. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { ETCD_VERSION, QUORATE_VERSION } from '@quorate/server/common/version';
import { type ConfigResult, withSettingsFile } from '@quorate/server/config';
import type { ServeModules } from '@quorate/server/running';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { SettingsFiles } from '../common/settings-files.js';
import { runServer } from '../serve/serve.js';
import { readArguments } from './arguments.js';
import { helpText } from './help.js';
import { notifyReady } from './notify.js';
import { type EtcdCommandPlan, planServer, type UrlMismatch } from './plan.js';
import { haveSameAddresses } from './same-addresses.js';

/** A directory contains member data if this file exists in it. */
const IDENTITY_FILE = 'identity.json';

/**
 * Resolves with the exit code. The code is 0 on success, 2 if the flags cannot be parsed, and 1 for other failures,
 * such as a flag value that etcd would refuse.
 */
export async function runEtcdCommand(
  argv: readonly string[],
  io: CliIo,
  load: () => Promise<ServeModules>,
): Promise<number> {
  const read = readArguments(argv, io.env);
  if (read.kind === 'help') {
    io.out(helpText());
    return EXIT.ok;
  }
  if (read.kind === 'wrong') {
    for (const error of read.errors) io.err(`quorate-etcd: ${error}\n`);
    io.err('quorate-etcd: run with --help to list the flags\n');
    return EXIT.usage;
  }
  if (read.values.get('version') !== undefined && read.values.get('version') !== 'false') {
    io.out(`etcd Version: ${ETCD_VERSION}\nQuorate Version: ${QUORATE_VERSION}\nNode Version: ${process.version}\n`);
    return EXIT.ok;
  }

  const file = read.values.get('config-file') ?? '';
  const files = new SettingsFiles();
  const chosen = file === '' ? read : (await import('./config-file.js')).readConfigFile(file, read.values, files);
  if (chosen.kind !== 'values') {
    for (const error of chosen.errors) io.err(`quorate-etcd: ${error}\n`);
    return EXIT.failed;
  }

  const plan = planServer(chosen.values, (dir) => existsSync(path.join(dir, IDENTITY_FILE)), io.env, {
    locations: chosen.locations,
    files,
  });
  const advice = await adviceForEtcdData(plan);
  if (advice !== undefined) {
    io.err(advice);
    return EXIT.failed;
  }

  const warnings = [...chosen.warnings, ...plan.warnings];
  const refuse = (errors: readonly string[]): number => {
    for (const warning of warnings) io.err(`quorate-etcd: warning: ${warning}\n`);
    for (const error of errors) io.err(`quorate-etcd: ${error}\n`);
    return EXIT.failed;
  };

  const errors = plan.ok ? await checkUrlsByDns(plan.urlMismatch) : plan.errors;
  if (!plan.ok || errors.length > 0) return refuse(errors);

  const readSettings = (): ConfigResult => withSettingsFile(plan.config, files.read);
  const settings = readSettings();
  warnings.push(...settings.warnings);
  if (!settings.ok) return refuse(settings.errors);

  try {
    await runServer(settings.config, load, {
      read: readSettings,
      etcdOptions: plan.etcdOptions,
      files: files.paths,
      warnings,
      onReady(log) {
        // Scripts and etcd's test framework wait for these words.
        log.info('ready to serve client requests');
        notifyReady(io.env, (reason) => log.warn({ reason }, 'systemd could not be notified'));
      },
    });
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error;
    io.err(`quorate-etcd: ${error.message}\n`);
    return error.exitCode;
  }
}

/**
 * Returns the commands that migrate this member from etcd, if its directory holds etcd's data and none of Quorate's.
 */
async function adviceForEtcdData(plan: EtcdCommandPlan): Promise<string | undefined> {
  if (!plan.ok) return undefined;
  const { raftStoreDir: dir = '', raftNodeId: name = '' } = plan.config;
  const { cluster } = plan.etcdOptions.member;
  const database = path.join(dir, 'member', 'snap', 'db');
  if (cluster === undefined || !existsSync(database) || existsSync(path.join(dir, IDENTITY_FILE))) return undefined;
  const { moveAdvice } = await import('./move-advice.js');
  return moveAdvice({ dir, database, name, token: cluster.token, listed: cluster.members });
}

async function checkUrlsByDns(urlMismatch: UrlMismatch | undefined): Promise<readonly string[]> {
  return urlMismatch === undefined || (await haveSameAddresses(urlMismatch.listed, urlMismatch.advertised))
    ? []
    : [urlMismatch.problem];
}
