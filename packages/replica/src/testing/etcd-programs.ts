/** The programs that tests start with etcd's flags. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** Node.js for members that live for seconds. V8's optimizing compiler would take a third of their processor time. */
export const SHORT_LIVED_NODE: readonly string[] = [process.execPath, '--no-opt'];

const PROGRAM = fileURLToPath(new URL('../../../../server/dist/programs/quorate-etcd.js', import.meta.url));

/** Command of a short-lived `quorate-etcd`. */
export const QUORATE_ETCD: readonly string[] = [...SHORT_LIVED_NODE, PROGRAM];

let hasEtcd: boolean | undefined;

/** Returns node:test's `skip` for a test that needs etcd. Continuous integration skips nothing: there the test fails without etcd. */
export function skipWithoutEtcd(): string | false {
  hasEtcd ??= process.env['CI'] === 'true' || spawnSync('etcd', ['--version']).status === 0;
  return !hasEtcd && 'etcd is not installed (tools/install-test-tools.sh)';
}
