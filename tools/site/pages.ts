/**
 * Collects the site's pages: the manual, and the examples and deployment files that it links to. Those become pages
 * too, so that no link needs a network. Paths start at the repository's root, which is the current directory.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { posix } from 'node:path';
import { withoutDeadLinks } from '../links.js';

export const CONTENTS = 'docs/README.md';
/** Matches code, which stays as it is, or the file of a relative link. */
const CODE_OR_LINK = /^ *```.*?^ *```|`[^`\n]+`|(?<=\]\()(?!\w+:)([^)#\s]+)/gms;
const IMAGE = /\.(?:webp|png|svg)$/;
/** Files for programs, which the site serves unchanged. */
const DOWNLOAD = /^docs\/.*\.json$/;
const BUILT = /^(?:dist|node_modules)$/;
const UNSEARCHED = '---\nsearch: false\naside: false\nprev: false\nnext: false\n---\n';

/** Returns the site's file for a file or a folder of the repository. */
export function siteFileOf(file: string): string {
  if (file === CONTENTS) return 'index.md';
  if (file.endsWith('.md') || IMAGE.test(file) || DOWNLOAD.test(file)) return file;
  // VitePress skips hidden folders, and takes a link with a known ending for a download.
  return `source/${file.replaceAll('.', '_')}.md`;
}

/** Returns the file that a link in `page` means. As on GitHub, a folder shows its README. */
export function targetOf(page: string, link: string): string {
  const file = posix.join(posix.dirname(page), link).replace(/\/$/, '');
  return existsSync(`${file}/README.md`) ? `${file}/README.md` : file;
}

function sourcePage(file: string): string {
  // Highlighting all the source would make the build several times as long.
  const language = file.startsWith('examples/') ? 'ts' : '';
  return `${UNSEARCHED}# \`${file}\`\n\n~~~~~~${language}\n${readFileSync(file, 'utf8').trimEnd()}\n~~~~~~\n`;
}

function folderPage(folder: string, linked: ReadonlySet<string>): string {
  const items = readdirSync(folder)
    .filter((name) => !BUILT.test(name))
    .map((name) =>
      linked.has(`${folder}/${name}`) ? `- [\`${name}\`](/${siteFileOf(`${folder}/${name}`)})` : `- \`${name}\``,
    );
  return `${UNSEARCHED}# \`${folder}/\`\n\n${items.join('\n')}\n`;
}

/** Returns the content of each file of the site. Throws if a link is dead. */
export function siteFiles(): ReadonlyMap<string, string | Buffer> {
  const linked = new Set([CONTENTS]);
  const files = new Map<string, string | Buffer>();
  for (const page of linked) {
    if (!page.endsWith('.md')) continue;
    const original = withoutDeadLinks(page, readFileSync(page, 'utf8'));
    const text = original.replaceAll(CODE_OR_LINK, (code, link: string | undefined) => {
      if (link === undefined) return code;
      const target = targetOf(page, link);
      if (!existsSync(target)) throw new Error(`${page}: there is no ${target}`);
      linked.add(target);
      return `/${siteFileOf(target)}`;
    });
    files.set(siteFileOf(page), text);
  }

  for (const file of linked) {
    if (IMAGE.test(file)) files.set(file, readFileSync(file));
    else if (DOWNLOAD.test(file)) files.set(`public/${file}`, readFileSync(file));
    else if (statSync(file).isDirectory()) files.set(siteFileOf(file), folderPage(file, linked));
    else if (!file.endsWith('.md')) files.set(siteFileOf(file), sourcePage(file));
  }
  return files;
}
