/** Writes the tables of docs/reference/metrics.md, and the report of all metrics. */
import { METRIC_TABLES } from '@quorate/server/running';
import { code, paragraphs, prose, table } from './markdown.js';
import { reportOf } from './report.js';

/** Matches the help of the metrics that exist only because etcd has them. They are listed without a row each. */
const UNSUPPORTED = /^Always 0: /;

export function metricsBlock(): string {
  const sections = Object.entries(METRIC_TABLES).map(([title, metrics]) => {
    const rows = metrics
      .filter(([, , help]) => !UNSUPPORTED.test(help))
      .map(([name, type, help, , labels = []]) => [code(name), type, labels.map(code).join(', '), prose(help)]);

    const zeros = metrics.filter(([, , help]) => UNSUPPORTED.test(help));
    const lists = [...new Set(zeros.map(([, type]) => type))].map((type) => {
      const names = zeros.filter(([, other]) => other === type).map(([name]) => code(name));
      return `- ${type}s: ${names.join(', ')}`;
    });

    return paragraphs(
      `## ${title}`,
      table(['metric', 'type', 'labels', 'description'], rows),
      zeros.length === 0 ? '' : 'These metrics are always 0, because Quorate has no equivalent:',
      lists.join('\n'),
    );
  });
  return paragraphs(...sections);
}

export function metricsReport(): string {
  const metrics = Object.values(METRIC_TABLES).flat();
  const lines = metrics.map(([name, type, , , labels = []]) => `${name}: ${[type, ...labels.toSorted()].join(' ')}`);
  return reportOf('Metrics, with type and labels', lines);
}
