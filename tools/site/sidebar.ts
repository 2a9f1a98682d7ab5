/** Reads the sidebar from the manual's page of contents, so that the pages are listed in one place. */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import type { DefaultTheme } from 'vitepress';
import { isForUsers } from '../links.js';
import { CONTENTS, siteFileOf, targetOf } from './pages.js';

type Item = DefaultTheme.SidebarItem;

const LINK = /\[([^\]]+)\]\(([^)#]+\.md)\)/g;
/** The page that lists its folder's other pages, which the contents leave out. */
const INDEX = 'docs/reference/api/README.md';

function capitalized(text: string): string {
  return /^etcd|\(\)$/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}

/** Returns an item for each link of `text` to a page that is not yet `listed`. */
function itemsOf(page: string, text: string, listed: Set<string>): Item[] {
  return [...text.matchAll(LINK)].flatMap(([, label = '', link = '']): Item[] => {
    const file = targetOf(page, link);
    if (listed.has(file) || (page !== CONTENTS && !file.startsWith(posix.dirname(page)))) return [];
    if (!isForUsers(file)) return [];
    listed.add(file);
    const item = { text: capitalized(label), link: `/${siteFileOf(file)}` };
    if (file !== INDEX) return [item];
    const rows = readFileSync(file, 'utf8').match(/^[|-] .*/gm) ?? [];
    return [{ ...item, collapsed: true, items: itemsOf(file, rows.join('\n'), listed) }];
  });
}

/** Each section of the contents becomes a group, and so does each table row with a label and several pages. */
export function sidebar(): Item[] {
  const listed = new Set<string>();
  const [, ...sections] = readFileSync(CONTENTS, 'utf8').split(/^## /m);
  return sections.map((section) => {
    const [title = '', ...lines] = section.split(/\r?\n/);
    const items = lines.flatMap((line): Item[] => {
      const [, label, pages] = /^\| (.+?) \| (\[.*\), \[.*) \|$/.exec(line) ?? [];
      if (label === undefined || pages === undefined) return itemsOf(CONTENTS, line, listed);
      const [head = { text: capitalized(label) }] = itemsOf(CONTENTS, label, listed);
      return [{ ...head, collapsed: true, items: itemsOf(CONTENTS, pages, listed) }];
    });

    // A section's first link may be its own introduction.
    const [first, ...others] = items;
    if (first?.text?.startsWith(title) !== true) return { text: title, items };
    return { text: title, items: [{ text: 'Overview', link: first.link ?? '' }, ...(first.items ?? []), ...others] };
  });
}
