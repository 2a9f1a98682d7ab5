/** Writes the tables of docs/reference/metrics.md, and the report of all metrics. */
import { METRIC_TABLES } from '@quorate/server/running';
import { code, paragraphs, prose, table } from './markdown.js';
import { reportOf } from './report.js';

export function metricsBlock(): string {
  const sections = Object.entries(METRIC_TABLES).map(([title, metrics]) => {
    const rows = metrics.map(([name, type, help, , labels = []]) => [
      code(name),
      type,
      labels.map(code).join(', '),
      prose(help),
    ]);
    return paragraphs(`## ${title}`, table(['metric', 'type', 'labels', 'description'], rows));
  });
  return paragraphs(...sections);
}

export function metricsReport(): string {
  const metrics = Object.values(METRIC_TABLES).flat();
  const lines = metrics.map(([name, type, , , labels = []]) => `${name}: ${[type, ...labels.toSorted()].join(' ')}`);
  return reportOf('Metrics, with type and labels', lines);
}
