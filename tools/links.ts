/** Checks that every linked file and heading exists, as well as every docs/ page cited in source code. */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { anchorOf } from './reference/markdown.js';

const LINK = /\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g;
const CITATION = /\bdocs\/([a-z][\w/-]*(?:\.md)?)/g;
const CODE = /^```.*?^```|`[^`\n]+`/gms;
const CODE_OR_LINK = new RegExp(`${CODE.source}|\\[((?:\`[^\`\\n]+\`|[^\\]\\[\`])+)${LINK.source}`, 'gms');

/** Returns the problems found. All paths are relative to the root directory. */
export function checkLinks(
  root: string,
  pages: readonly string[],
  sources: readonly string[],
  read: (file: string) => string,
): readonly string[] {
  const problems: string[] = [];

  const anchors = new Map<string, ReadonlySet<string>>();
  for (const page of pages) {
    for (const [, file = '', anchor] of read(page).replaceAll(CODE, '').matchAll(LINK)) {
      const target = file === '' ? page : path.join(path.dirname(page), file);
      if (!existsSync(path.join(root, target))) problems.push(`${page}: there is no ${target}`);
      else if (anchor !== undefined && target.endsWith('.md')) {
        if (!anchors.has(target)) anchors.set(target, anchorsOf(read(target)));
        if (anchors.get(target)?.has(anchor) !== true) problems.push(`${page}: ${target} has no heading #${anchor}`);
      }
    }
  }

  const names = readdirSync(path.join(root, 'docs'), { recursive: true, encoding: 'utf8' });
  for (const source of sources) {
    for (const [cited, name = ''] of read(source).matchAll(CITATION)) {
      if (!names.some((one) => one.startsWith(name))) problems.push(`${source}: there is no ${cited}`);
    }
  }
  return problems;
}

/** Whether users get a file of the repository, in the package and on the site. The rest is for Quorate's developers. */
export function isForUsers(file: string): boolean {
  return /^(?:docs(?!\/internals)|examples|deploy(?!\/Dockerfile)|(?:README|CHANGELOG|SECURITY)\.md$)/.test(file);
}

/** Replaces each link to a file that users do not get with the link's label and the file's path. */
export function withoutDeadLinks(page: string, text: string): string {
  return text.replaceAll(CODE_OR_LINK, (whole, label: string | undefined, file: string) => {
    if (label === undefined || file === '') return whole;
    const target = path.join(path.dirname(page), file).replaceAll(path.sep, '/');
    if (isForUsers(target)) return whole;
    const place = `\`${target}\` in the repository`;
    return target.endsWith(label.replaceAll('`', '')) ? place : `${label} (${place})`;
  });
}

/** Returns a page's anchors: those that GitHub generates for headings, and explicit ones. */
export function anchorsOf(text: string): ReadonlySet<string> {
  const headings = [...text.replaceAll(/^```.*?^```/gms, '').matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    anchorOf(heading),
  );
  return new Set([...headings, ...[...text.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id)]);
}
