/** Text of `quorate-etcd --help`: etcd's flags, grouped by how they are treated. */
import { type EtcdFlag, etcdFlags, type FlagSupport } from './flags.js';

const HEADINGS: Readonly<Record<FlagSupport, string>> = {
  supported: 'Supported:',
  ignored: 'Ignored (any value other than etcd’s default causes a warning):',
  refused: 'Refused (any value other than etcd’s default is an error):',
};

export function helpText(): string {
  const sections = (['supported', 'ignored', 'refused'] as const).map((support) => {
    const flags = etcdFlags.filter((flag) => flag.support === support);
    return `${HEADINGS[support]}\n${flags.map(flagText).join('')}`;
  });
  return `Usage:

  quorate-etcd [flags]
    Start a Quorate member, configured with etcd's flags or ETCD_* environment variables.

  quorate-etcd --version
    Show version information.

  quorate-etcd -h | --help
    Show this help.

${sections.join('\n')}`;
}

function flagText({ name, default: value, remark }: EtcdFlag): string {
  return `  --${name} '${value}'\n${remark === '' ? '' : `    ${remark}\n`}`;
}
