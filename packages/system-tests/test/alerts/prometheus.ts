/** Runs Prometheus and Alertmanager on loopback until the test ends. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts, waitUntil } from '@quorate/testkit';
import { findTool } from '@quorate/testkit/common/tools';

export type Labels = Readonly<Record<string, string>>;
interface Sample {
  readonly metric: Labels;
  readonly value: readonly [seconds: number, value: string];
}
export type Query = (expression: string) => Promise<readonly Sample[]>;

/** Returns the server's address once it is ready. */
async function start(
  t: TestContext,
  name: string,
  flags: readonly string[],
  files: Readonly<Record<string, string>>,
): Promise<string> {
  const program = findTool(name) ?? assert.fail(`${name} is missing: run tools/install-test-tools.sh prometheus`);
  const cwd = mkdtempSync(path.join(tmpdir(), `quorate-${name}-`));
  for (const [file, text] of Object.entries(files)) writeFileSync(path.join(cwd, file), text);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const child = spawn(program, ['--config.file=config.yml', `--web.listen-address=${address}`, ...flags], { cwd });
  let log = '';
  child.stderr.on('data', (text) => (log += text));
  const ended = once(child, 'close');
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
    rmSync(cwd, { recursive: true, force: true });
  });
  await waitUntil(async () => (await fetch(`http://${address}/-/ready`)).ok, `${name} is ready`, {
    evidence: () => log,
  });
  return address;
}

export async function startPrometheus(t: TestContext, config: object, rules: readonly string[] = []): Promise<Query> {
  const files = Object.fromEntries(rules.map((text, at) => [`rules-${at}.yml`, text]));
  const address = await start(t, 'prometheus', ['--storage.tsdb.path=data'], {
    ...files,
    'config.yml': JSON.stringify({ ...config, rule_files: Object.keys(files) }),
  });
  return async (expression) => {
    const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`);
    const body = await response.text();
    assert.ok(response.ok, `${expression}: ${body}`);
    return JSON.parse(body).data.result;
  };
}

/** Returns Alertmanager's address. Clustering is off, because it would listen on every interface. */
export function startAlertmanager(t: TestContext, config: object): Promise<string> {
  return start(t, 'alertmanager', ['--storage.path=data', '--cluster.listen-address='], {
    'config.yml': JSON.stringify(config),
  });
}
