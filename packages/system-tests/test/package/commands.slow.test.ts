import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

interface Lockfile {
  readonly packages: Readonly<Record<string, { readonly bin?: object }>>;
}

const ROOT = new URL('../../../../../', import.meta.url);
const read = (file: string): unknown => JSON.parse(readFileSync(new URL(file, ROOT), 'utf8'));

test("the dependencies bring no new command, which could replace a project's own, such as dotenv-cli's", () => {
  const { dependencies } = read('package.json') as { dependencies: object };
  const commands = Object.keys(dependencies).flatMap((name) =>
    Object.keys((read('package-lock.json') as Lockfile).packages[`node_modules/${name}`]?.bin ?? {}),
  );
  assert.deepEqual(commands.toSorted(), ['bcrypt', 'pino', 'yaml']);
});
