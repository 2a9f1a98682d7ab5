/** Evaluates all alert rules in each scenario with promtool, so that an unexpected alert fails like a missing one. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { skipWithout } from '@quorate/testkit/common/tools';
import { parse } from 'yaml';
import { ROOT, Tool } from '../deploy/tools.js';
import { healthy, SCENARIOS, type Scenario, type Scrape } from './scenarios.js';
import { DASHBOARD_QUERIES, PANELS, pageOf, RULES, rulesOfChart, rulesOfManual, selectorsOf } from './shipped.js';

/** Number of intervals between the scrapes of a scenario, however long it is. */
const STEPS = 30;
/** A scenario costs most of a second, so only the critical ones run for every way to install the rules. */
const CRITICAL = SCENARIOS.filter(({ critical }) => critical !== undefined);
const skip = skipWithout('promtool');

function seriesOf(cluster: string, change: Scenario['change'], minutes: number): readonly object[] {
  return [0, 1, 2].flatMap((member) => {
    const scrapes = Array.from({ length: STEPS + 1 }, (_, step): Scrape => {
      const minute = (step * minutes) / STEPS;
      const scrape = { ...healthy(member, minute), ...change(member, minute) };
      return scrape['up'] === 1 ? scrape : { up: scrape['up'] };
    });
    return [...new Set(scrapes.flatMap(Object.keys))].map((name) => ({
      series: `${name.endsWith('}') ? name.replace('}', ',') : `${name}{`}${cluster},instance="node${member}"}`,
      values: scrapes.map((scrape) => scrape[name] ?? 'stale').join(' '),
    }));
  });
}

function ever(severity: string): string {
  return `max_over_time(ALERTS{alertstate="firing",severity="${severity}"}[1y])`;
}

/**
 * Returns promtool's test file. `cluster` and `neighbour` are the labels of the failing cluster and of a healthy one.
 */
function unitTestOf(scenario: Scenario, cluster: string, neighbour: string): object {
  const { name, change, critical = [], warnings = [], cleared = [], minutes = 30 } = scenario;
  const samples = (severity: string, alerts: readonly string[]): readonly object[] =>
    alerts.map((alert) => ({ labels: `{alertname="Quorate${alert}",severity="${severity}",${cluster}}`, value: 1 }));
  const expect = (aggregation: string, alerts: string, ...expected: readonly object[]): object => ({
    expr: `${aggregation} by (alertname, severity, namespace, job) (${alerts})`,
    eval_time: `${minutes}m`,
    exp_samples: expected,
  });
  const pages = samples('critical', critical);
  const checks = [
    expect('group', 'ALERTS{alertstate="firing"}', ...pages, ...samples('warning', warnings)),
    expect('count', ever('critical'), ...pages),
    expect('group', ever('warning'), ...samples('warning', [...warnings, ...cleared])),
  ];
  const interval = `${minutes / STEPS}m`;
  const series = [...seriesOf(cluster, change, minutes), ...seriesOf(neighbour, () => ({}), minutes)];
  return {
    rule_files: ['rules.yml'],
    evaluation_interval: interval,
    tests: [{ name, interval, input_series: series, promql_expr_test: checks }],
  };
}

async function evaluate(
  t: TestContext,
  rules: string,
  cluster: string,
  neighbour: string,
  scenarios: readonly Scenario[] = CRITICAL,
): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-rules-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(path.join(folder, 'rules.yml'), rules);
  for (const scenario of scenarios) {
    await t.test(scenario.name, async () => {
      const file = path.join(folder, 'test.yml');
      writeFileSync(file, JSON.stringify(unitTestOf(scenario, cluster, neighbour)));
      await new Tool('promtool').run('test', 'rules', file);
    });
  }
}

test("the chart's alert rules work when two Helm releases have the same name", {
  skip: skip || skipWithout('helm'),
}, async (t) => {
  const rules = await rulesOfChart('shop');
  assert.deepEqual(parse(rulesOfManual()), parse(rules), "the manual's command makes the same rules");
  await evaluate(t, rules, 'job="store",namespace="shop"', 'job="store",namespace="bank"');
});

test('the standalone alert rules work for targets without a namespace', { skip }, (t) =>
  evaluate(t, RULES, 'job="quorate"', 'job="etcd"'),
);

test('the standalone alert rules work when clusters run in two namespaces', { skip }, (t) => {
  const scenarios = SCENARIOS.filter(({ needsOwnRules }) => !needsOwnRules);
  return evaluate(t, RULES, 'job="quorate",namespace="shop"', 'job="quorate",namespace="bank"', scenarios);
});

test('every alert rule has a test scenario, a job selector and the documented runbook link', () => {
  const raised = new Set(SCENARIOS.flatMap(({ critical = [], warnings = [] }) => [...critical, ...warnings]));
  const rows = readFileSync(path.join(ROOT, 'docs/operating/alerts.md'), 'utf8').split('\n');
  for (const { alert, expr, annotations } of parse(RULES).groups[0].rules) {
    assert.ok(raised.has(alert.replace('Quorate', '')), `${alert} has no scenario`);
    for (const selector of selectorsOf(expr)) assert.match(selector, /\{job="quorate"/);
    // `npm run check` verifies the manual's links.
    const { file, anchor } = pageOf(annotations.description);
    const link = `(${path.posix.relative('docs/operating', file).replace('alerts.md', '')}${anchor})`;
    assert.ok(
      rows.some((row) => row.startsWith(`| \`${alert}\``) && row.includes(link)),
      `${alert} has no row with ${link}`,
    );
  }
});

test('every dashboard query selects a single cluster', () => {
  for (const selector of DASHBOARD_QUERIES.flatMap(selectorsOf)) {
    assert.match(selector, /\{job="\$job",namespace="\$namespace"/);
  }
});

// Grafana's defaults are the last value of the time range, in green below 80.
test('every stat panel in the dashboard uses an instant query and explicit colours', () => {
  for (const { title, targets, fieldConfig } of PANELS.filter(({ type }) => type === 'stat')) {
    assert.ok(targets[0]?.instant && fieldConfig.defaults.color, title);
  }
});
