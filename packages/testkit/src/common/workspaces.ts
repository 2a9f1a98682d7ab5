import { readFileSync } from 'node:fs';

const MANIFEST = new URL('../../../../../package.json', import.meta.url);

/**
 * The packages' paths from the repository's root. They come from package.json, because packages/ may also hold the
 * build output of a renamed package.
 */
export const WORKSPACES: readonly string[] = (
  JSON.parse(readFileSync(MANIFEST, 'utf8')) as { workspaces: string[] }
).workspaces.filter((folder) => folder.startsWith('packages/'));
