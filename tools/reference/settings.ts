/** Writes the manual's lists of settings, and the report of all environment variables. */
import { etcdFlags } from '@quorate/cli/etcd-command/flags';
import { type Setting, settings } from '@quorate/server/config';
import { read, sources } from '../files.js';
import { code, paragraphs, prose, table } from './markdown.js';
import { reportOf } from './report.js';

const SETTINGS = Object.values(settings) as readonly Setting<unknown>[];

/**
 * The page's sections, with the names of their settings. A setting that matches no pattern belongs to the first
 * section.
 */
const SECTIONS: readonly (readonly [title: string, names: RegExp])[] = [
  ['Member and cluster', /^$/],
  ['Storage', /DATA_DIR|DEBUG|SNAPSHOT|SEGMENT|DISK|QUOTA/],
  ['Backup', /_BACKUP_|_BUCKET|_RESTORE$/],
  ['HTTP', /_HTTP_|^ROUTER_|^SERVICE_(KEY|VAL|MAX)_/],
  ['Web page', /^QUORATE_UI/],
  ['TLS', /^QUORATE_TLS_/],
  ['Security between members', /_PEER_TLS_|_JOIN_TOKEN/],
  ['Users and rate limits', /_(ROOT|AUTH|PASSWORD|USER)_|_PER_SECOND/],
  ['Logging', /^QUORATE_LOG_|AUDIT/],
];

/** The hints on spelling that many settings' error messages have. The page gives each once, above its tables. */
const SPELLINGS: readonly string[] = [
  ', written like 500ms, 5s or 1m30s',
  ', in bytes or with a unit such as KiB, MiB, GiB or GB',
  ', such as localhost:8888, 10.0.0.1:8888 or [::1]:8888',
  ' (also 1, 0, t, f)',
];

function sectionOf({ name }: Setting<unknown>): number {
  const at = SECTIONS.findIndex(([, names]) => names.test(name));
  return Math.max(0, at);
}

function namesWhere(holds: (setting: Setting<unknown>) => boolean): string {
  return SETTINGS.filter(holds)
    .map(({ name }) => code(name))
    .join(', ');
}

export function settingBlocks(): ReadonlyMap<string, string> {
  const live = SETTINGS.filter((setting) => setting.live).map(({ name, doc }) => [code(name), prose(doc)]);
  const treatments = [
    ['reads', namesWhere(({ etcd }) => etcd === undefined)],
    ['reads only from `QUORATE_SETTINGS_FILE`', namesWhere((one) => one.etcd !== undefined && one.live === true)],
    ['refuses', namesWhere(({ etcd }) => etcd === 'refused')],
    ['ignores', namesWhere((one) => one.etcd === 'ignored' && one.live !== true)],
  ];
  const second = SETTINGS.flatMap(({ name, secondName }) => (secondName ? [[code(name), code(secondName)]] : []));

  return new Map([
    ['second-names', table(['variable', 'second name'], second)],
    ['settings', settingsBlock()],
    ['live-settings', table(['setting', 'description'], live)],
    ['etcd-settings', table(['`quorate-etcd`', 'settings'], treatments)],
  ]);
}

/** Lists the settings whose place a flag of etcd takes. */
export function settingsOfFlag(flag: string): string {
  return namesWhere(({ etcd }) => etcd === `--${flag}`);
}

function settingsBlock(): string {
  const sections = SECTIONS.map(([title], at) => {
    const rows = SETTINGS.filter((setting) => sectionOf(setting) === at).map((setting) => {
      const { name, flag, doc, kind } = setting;
      const unset = isRequired(setting) ? 'required' : code(defaultOf(setting));
      const allowed = SPELLINGS.reduce((text, spelling) => text.replace(spelling, ''), kind.allowed);
      return [`${code(`--${flag}`)} ${code(name)}`, prose(doc), unset, prose(allowed)];
    });
    return paragraphs(`## ${title}`, table(['flag and variable', 'description', 'default', 'allowed values'], rows));
  });
  return paragraphs(...sections);
}

/** Whether even a member that runs alone needs the setting. */
function isRequired(setting: Setting<unknown>): boolean {
  return setting.required !== 'no' && setting !== settings.raftAddress && setting !== settings.raftLeader;
}

function defaultOf({ kind, default: value }: Setting<unknown>): string {
  return value === undefined ? '' : kind.format(value);
}

/**
 * Matches the variables that the programs read without the table of settings, such as `env['QUORATE_USER']`, but no
 * warning's code.
 */
const VARIABLE = /(?<=\benv\[')\w+(?=')|(?<=(?<!code: )')QUORATE_\w+(?=')/g;

export function variablesReport(): string {
  const lines = new Map<string, string>();
  for (const file of sources('packages/cli/src')) {
    for (const [name] of read(file).matchAll(VARIABLE)) lines.set(name, 'read directly');
  }

  for (const setting of SETTINGS) {
    const value = defaultOf(setting);
    lines.set(
      setting.name,
      `setting${isRequired(setting) ? ', required' : ''}${value === '' ? '' : `, default ${value}`}`,
    );
    if (setting.secondName !== undefined) lines.set(setting.secondName, `same as ${setting.name}`);
    if (setting.secret) lines.set(`${setting.name}_FILE`, 'file with a secret');
  }

  for (const { name } of etcdFlags) {
    lines.set(`ETCD_${name.toUpperCase().replaceAll('-', '_')}`, 'flag of quorate-etcd');
  }

  return reportOf(
    'Environment variables',
    [...lines].map(([name, text]) => `${name}: ${text}`),
  );
}
