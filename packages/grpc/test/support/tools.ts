/** Finds the optional external programs that some tests run. tools/install-test-tools.sh installs them. */
import { access, constants } from 'node:fs/promises';
import path from 'node:path';
import type { TestContext } from 'node:test';

/** Returns whether the program is installed. A missing program makes the test fail in CI, and skips the test elsewhere. */
export async function optionalTool(t: TestContext, name: string): Promise<boolean> {
  for (const folder of (process.env['PATH'] ?? '').split(path.delimiter)) {
    try {
      await access(path.join(folder, name), constants.X_OK);
      return true;
    } catch {
      // The program is not in this folder, so try the next one.
    }
  }
  const message = `${name} is not installed: run tools/install-test-tools.sh`;
  if ((process.env['CI'] ?? '') !== '') throw new Error(message);
  t.skip(message);
  return false;
}
