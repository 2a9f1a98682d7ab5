/** Finds the optional external programs that tests use. tools/install-test-tools.sh installs them. */
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';

export async function isToolThere(name: string): Promise<boolean> {
  for (const folder of (process.env['PATH'] ?? '').split(path.delimiter)) {
    try {
      await access(path.join(folder, name), constants.X_OK);
      return true;
    } catch {
      // The program is not in this folder, so try the next one.
    }
  }
  return false;
}

/** Returns true if the program is installed. If the program is missing, skips the test in a local run, and throws in CI. */
export async function optionalTool(t: TestContext, name: string): Promise<boolean> {
  if (await isToolThere(name)) return true;
  const message = `${name} is not installed: run tools/install-test-tools.sh`;
  if ((process.env['CI'] ?? '') !== '') throw new Error(message);
  t.skip(message);
  return false;
}

/**
 * Returns the path of etcd or etcdctl 3.7. The path comes from the environment variable `ETCD` or `ETCDCTL`, and defaults to the folder
 * where CI builds these programs.
 *
 * If the program is missing, skips the test and returns undefined. Unlike optionalTool(), this function does not fail in CI.
 */
export function newEtcdTool(t: TestContext, name: 'etcd' | 'etcdctl'): string | undefined {
  const variable = name.toUpperCase();
  const built = fileURLToPath(new URL(`../../../../../../node_modules/.tools/etcd-3.7/${name}`, import.meta.url));
  const file = process.env[variable] || (existsSync(built) ? built : undefined);
  if (file === undefined) t.skip(`set ${variable} to the path of ${name} 3.7`);
  return file;
}
