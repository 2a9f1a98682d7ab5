/** The shipped alert rules and dashboard, as the chart and the manual install them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parse, stringify } from 'yaml';
import { Page } from '../common/example-cluster.js';
import { CHART, Tool } from '../deploy/tools.js';

const FILES = path.join(CHART, 'files');
export const RULES: string = readFileSync(path.join(FILES, 'alerts.yaml'), 'utf8');

interface Panel {
  readonly title: string;
  readonly type: string;
  readonly fieldConfig: { readonly defaults: { readonly color?: object } };
  readonly targets: readonly { readonly expr: string; readonly instant?: boolean }[];
}

export const PANELS: readonly Panel[] = JSON.parse(readFileSync(path.join(FILES, 'dashboard.json'), 'utf8')).panels;
export const DASHBOARD_QUERIES: readonly string[] = PANELS.flatMap(({ targets }) => targets.map(({ expr }) => expr));

/** Returns the metrics of a query, each with its label matchers. */
export function selectorsOf(query: string): readonly string[] {
  return query.match(/\b(?:up|(?:etcd|grpc_server|nodejs|process|quorate)_\w+)\b(?:\{[^}]*\})?/g) ?? assert.fail(query);
}

/** Returns the rules of a release whose job is `store`. */
export async function rulesOfChart(namespace: string): Promise<string> {
  const values = '--set=metrics.prometheusRule.enabled=true,fullnameOverride=store,trustedNetwork=true';
  const only = '--show-only=templates/monitoring.yaml';
  return stringify(parse(await new Tool('helm').run('template', CHART, '-n', namespace, values, only)).spec, {
    lineWidth: 0,
  });
}

/** Returns the rules for the job `store` in the namespace `shop`. */
export function rulesOfManual(): string {
  const command = new Page('monitoring').commands('Alerts').replace(/>[^)]*/, '');
  return execFileSync('sh', ['-c', command], { cwd: FILES, encoding: 'utf8' });
}

/** Returns the page of the manual with which an alert's description ends. */
export function pageOf(description: string): { readonly file: string; readonly anchor: string } {
  const [, file = '', anchor = ''] =
    /See (docs\/\S+\.md)(#\S+)?\.$/.exec(description) ?? assert.fail(`no page in: ${description}`);
  return { file, anchor };
}
