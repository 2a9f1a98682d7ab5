/** Text of `quorate-etcd --help`: etcd's flags, grouped by how they are treated. */
import { type EtcdFlag, etcdFlags, type FlagSupport } from './flags.js';

const HEADINGS: Readonly<Record<FlagSupport, string>> = {
  supported: 'Supported:',
  ignored: 'Ignored, with a warning if another value than etcd’s default is given:',
  refused: 'Refused, if another value than etcd’s default is given:',
};

export function helpText(): string {
  const sections = (['supported', 'ignored', 'refused'] as const).map((support) => {
    const flags = etcdFlags.filter((flag) => flag.support === support);
    return `${HEADINGS[support]}\n${flags.map(flagText).join('')}`;
  });
  return `Usage:

  quorate-etcd [flags]
    Start a member of a Quorate cluster with etcd's flags, or its ETCD_* variables.

  quorate-etcd --version
    Show the versions.

  quorate-etcd -h | --help
    Show this.

${sections.join('\n')}`;
}

function flagText({ name, default: value, remark }: EtcdFlag): string {
  return `  --${name} '${value}'\n${remark === '' ? '' : `    ${remark}\n`}`;
}
