/**
 * Builds the manual's static site with VitePress, from a copy of the pages in which links lead to the site's own files.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { build } from 'vitepress';
import { siteFiles } from './pages.js';

const COPY = 'tools/site/dist/pages';
const CONFIG = ['.vitepress/config.mjs', "export { config as default } from '../../code/site/config.js';\n"] as const;
const THEME = [
  '.vitepress/theme/index.mjs',
  "export { default } from 'vitepress/theme';\nimport '../../../../theme.css';\n",
] as const;

rmSync(COPY, { recursive: true, force: true });
for (const [name, content] of [...siteFiles(), CONFIG, THEME]) {
  const file = path.join(COPY, name);
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content);
}
await build(COPY);
