/** The settings of VitePress. */
import type { DefaultTheme, UserConfig } from 'vitepress';
import { anchorOf } from '../reference/markdown.js';
import { columnTitles, indentation, inlineCode } from './markup.js';
import { sidebar } from './sidebar.js';

/** Ranks the guide first, and files outside docs/ last. VitePress sends this function's text to the browser. */
function boostDocument(id: string): number {
  if (id.includes('/docs/guide/')) return 4;
  if (id.includes('/docs/operating/')) return 3;
  return id.includes('/docs/') ? 1 : 0.5;
}

export const config: UserConfig<DefaultTheme.Config> = {
  title: 'Quorate',
  description: 'The manual of Quorate, a replicated key-value store for Node.js',
  outDir: '../site',
  metaChunk: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // The manual links to the web page of the reader's own member.
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    // The pages are GitHub's Markdown: headings get its anchors, and braces are plain text.
    anchor: { slugify: anchorOf },
    attrs: { disable: true },
    codeTransformers: [indentation],
    config(markdown) {
      markdown.use(inlineCode).use(columnTitles);
    },
  },
  vite: { build: { chunkSizeWarningLimit: 4_000 } },
  themeConfig: {
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { detailedView: true, miniSearch: { searchOptions: { combineWith: 'AND', fuzzy: 0.1, boostDocument } } },
    },
  },
};
