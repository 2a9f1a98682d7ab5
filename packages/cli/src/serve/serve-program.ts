/** Defines `quorate serve`, which has a flag for each setting. */
import { type Setting, type SettingKey, settingKeys, settings } from '@quorate/server/config';
import type { ServeModules } from '@quorate/server/running';
import { type Command, Option } from 'commander';
import { envFileOption, refuseRepeated } from '../common/env-file-option.js';
import type { CliIo } from '../common/io.js';
import { addExamples } from '../connection/client-command.js';

/** The settings that the help shows first, with the placeholder for each one's value. */
const COMMON_SETTINGS: ReadonlyMap<SettingKey, string> = new Map([
  ['raftNodeId', '<name>'],
  ['raftStoreDir', '<directory>'],
  ['serverAddress', '<host:port>'],
  ['raftAddress', '<host:port>'],
  ['raftJoinAddresses', '<addresses>'],
  ['expect', '<count>'],
  ['raftLeader', '[boolean]'],
  ['advertiseAddress', '<host:port>'],
  ['raftAdvertiseAddress', '<host:port>'],
  ['quotaBytes', '<size>'],
  ['tlsDir', '<directory>'],
  ['trustedNetwork', '[boolean]'],
  ['backupUrl', '<url>'],
  ['bucket', '<url>'],
  ['logLevel', '<level>'],
]);

export function addServe(program: Command, io: CliIo, loadServe: () => Promise<ServeModules>): void {
  const command = program.command('serve').description('Run a cluster member.');
  const options = new Map(settingKeys.map((key) => [key, settingOption(key)]));
  const addSettings = (isCommon: boolean): void => {
    const keys = isCommon ? [...COMMON_SETTINGS.keys()] : settingKeys.filter((key) => !COMMON_SETTINGS.has(key));
    for (const option of keys.flatMap((key) => options.get(key) ?? [])) command.addOption(option);
  };

  command.optionsGroup('Common options:');
  addSettings(true);
  command
    .addOption(envFileOption('read settings from this file (default: .env in the working directory, if it exists)'))
    .option('--print-config', 'print each setting with its source, and exit')
    .optionsGroup('Other options:')
    .option('--json', 'format the output of --print-config as JSON')
    .option(
      '--force-new-cluster',
      "recover from a permanent loss of quorum by restarting as a single-member cluster with this member's data " +
        '(see docs/operating/emergencies/lost-majority.md)',
    );
  addSettings(false);
  command.helpOption('-h, --help', 'print this help');

  addExamples(
    command,
    'quorate serve --name a --data-dir ./a --listen localhost:8888',
    'quorate serve --name a --data-dir ./a --listen :8888 --peer-listen :21001 --peer-advertise a:21001 --bootstrap-expect 3 --join a:8888,b:8888,c:8888 --tls-dir certificates --root-certificate',
    'quorate serve --env-file node1.env --log-level debug --print-config',
  );
  command.addHelpText(
    'after',
    '\nThe first example runs a single-member cluster. The second runs one member of a three-member cluster.' +
      '\nPrecedence, from highest to lowest: flags, QUORATE_SETTINGS_FILE, the environment, the env file, defaults.' +
      '\nFlags that accept a list may be repeated.',
  );

  command.action(async (given: Readonly<Record<string, unknown>>) => {
    const { serve } = await import('./serve.js');
    const flags: Partial<Record<SettingKey, string>> = {};
    for (const [key, option] of options) {
      const value = given[option.attributeName()];
      if (value !== undefined) flags[key] = typeof value === 'string' ? value : 'true';
    }

    const { envFile, printConfig, json, forceNewCluster } = given;
    await serve(
      io,
      {
        flags,
        envFile: typeof envFile === 'string' ? envFile : undefined,
        printConfig: printConfig === true,
        json: json === true,
        forceNewCluster: forceNewCluster === true,
      },
      loadServe,
    );
  });
}

/** Builds the option for a setting, with its default in the help text. A boolean flag without a value means true. */
function settingOption(key: SettingKey): Option {
  const setting: Setting<unknown> = settings[key];
  const { name, flag, kind, doc } = setting;
  const value = COMMON_SETTINGS.get(key) ?? (kind.parse('true') === true ? '[boolean]' : '<value>');
  const unset = setting.default === undefined ? '' : kind.format(setting.default);
  const remark = unset === '' ? '' : ` (default: ${unset})`;
  const option = new Option(`--${flag} ${value}`, `${doc}${remark} [${name}]`);
  if (key === 'settingsFile') return refuseRepeated(option);

  // A repeated list flag accumulates its values, except that a later value replaces `*`. Any other flag keeps its last
  // value.
  return option.argParser((text: string, earlier: unknown) => {
    const addsUp = typeof earlier === 'string' && earlier !== '' && earlier !== '*' && Array.isArray(kind.parse(text));
    return addsUp ? [...new Set(`${earlier},${text}`.split(','))].join(',') : text;
  });
}
