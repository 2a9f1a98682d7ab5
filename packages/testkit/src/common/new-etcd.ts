/** Finds etcd 3.7, which the tests run beside the older etcd on the PATH. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { assertToolsAllowed, TOOLS } from './tools.js';

/**
 * Returns the path of a program of etcd 3.7. The path comes from the variable `ETCD`, `ETCDCTL` or `ETCDUTL`, and
 * defaults to the directory where the installer builds these programs.
 *
 * If the program is missing, skips the test and returns undefined. Unlike optionalTool(), this function does not fail
 * in CI.
 */
export function newEtcdTool(t: TestContext, name: 'etcd' | 'etcdctl' | 'etcdutl'): string | undefined {
  assertToolsAllowed(name);
  const variable = name.toUpperCase();
  const built = path.join(TOOLS, 'etcd-3.7', name);
  const file = process.env[variable] || (existsSync(built) ? built : undefined);
  if (file === undefined) t.skip(`${name} 3.7 is not installed: run tools/install-test-tools.sh, or set ${variable}`);
  return file;
}
