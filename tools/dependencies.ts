/**
 * Copies the images' dependencies from this repository's node_modules, which every build keeps at the lockfile's
 * versions.
 */
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { ROOT } from './files.js';

/** The optional packages that the images include. */
const OPTIONAL: readonly string[] = ['@aws-sdk/credential-provider-node'];

/** Returns the directories of a package's direct dependencies. */
function dependenciesOf(folder: string): string[] {
  const manifest = path.join(folder, 'package.json');
  const { dependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as { readonly dependencies?: object };
  const { resolve } = createRequire(manifest);
  return [...Object.keys(dependencies), ...(folder === ROOT ? OPTIONAL : [])].map((name) => {
    const found = (resolve.paths(name) ?? [])
      .map((at) => path.join(at, name))
      .find((at) => existsSync(path.join(at, 'package.json')));
    if (found === undefined) throw new Error(`${name} is not installed: npm ci`);
    return found;
  });
}

/** Copies the direct and indirect dependencies into the node_modules of `home`. */
export function copyDependencies(home: string): void {
  const folders = new Set(dependenciesOf(ROOT));
  for (const folder of folders) {
    cpSync(folder, path.join(home, path.relative(ROOT, folder)), { recursive: true });
    for (const next of dependenciesOf(folder)) folders.add(next);
  }
}
