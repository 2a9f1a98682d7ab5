/** Writes the tables of etcd's flags in docs/reference/quorate-etcd.md. */
import { etcdFlags } from '@quorate/cli/etcd-command/flags';
import { code, prose, table } from './markdown.js';
import { settingsOfFlag } from './settings.js';

export function etcdFlagBlocks(): ReadonlyMap<string, string> {
  const supported = etcdFlags.filter(({ support }) => support === 'supported');
  const rows = supported.map((flag) => [
    code(`--${flag.name}`),
    code(flag.default),
    prose(flag.remark),
    settingsOfFlag(flag.name),
  ]);
  return new Map([
    ['supported-flags', table(['supported flag', "etcd's default", 'in Quorate', 'instead of'], rows)],
    ['refused-flags', byReason('refused')],
    ['ignored-flags', byReason('ignored')],
  ]);
}

function byReason(treatment: 'refused' | 'ignored'): string {
  const flags = etcdFlags.filter(({ support }) => support === treatment);
  const rows = [...new Set(flags.map(({ remark }) => remark))].map((reason) => {
    const names = flags.filter(({ remark }) => remark === reason).map(({ name }) => code(`--${name}`));
    return [prose(reason), names.join(' ')];
  });
  return table(['reason', `${treatment} flags`], rows);
}

export function etcdFlagLines(): readonly string[] {
  return etcdFlags.map(
    (flag) =>
      `quorate-etcd --${flag.name}: ${flag.kind}, ${flag.support}${flag.default === '' ? '' : `, default ${flag.default}`}`,
  );
}
