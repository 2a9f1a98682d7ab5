/** Reads the site that `npm run docs` builds and serves. The harness fails the test if a page asks another host for anything. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { installerEnvironment } from '@quorate/testkit/common/installer';
import { screenshot, tabTest } from './harness.js';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));
const SITE = path.join(ROOT, 'tools/site/dist/site');
const SEARCHES = {
  lock: '/docs/guide/locks.html',
  'lost quorum': '/docs/operating/emergencies/lost-majority.html',
  'change password': '/docs/guide/production.html#change-a-password',
};

async function serve(t: TestContext): Promise<string> {
  const options = { cwd: ROOT, env: installerEnvironment() };
  const child = spawn(process.execPath, ['tools/tasks/main.mjs', 'docs'], options);
  t.after(() => child.kill());
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += String(text)));
  for await (const line of createInterface({ input: child.stdout })) {
    const url = /^The manual is at (\S+);/.exec(line)?.[1];
    if (url !== undefined) return url;
  }
  throw new Error(output);
}

function filesIn(folder: string, ending: string): readonly string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith(ending));
}

/** VitePress checks the links to pages, but not those to headings. */
function deadLinks(): readonly string[] {
  const pages = new Map(
    filesIn(SITE, '.html').map((file) => [`/${file}`, readFileSync(path.join(SITE, file), 'utf8')]),
  );
  return [...pages].flatMap(([from, html]) =>
    [...html.matchAll(/<a [^>]*href="(\/[^"#]*)?(?:#([^"]+))?"/g)].flatMap(([link, to = from, anchor]) => {
      const page = pages.get(to === '/' ? '/index.html' : to);
      return page?.includes(anchor === undefined ? '' : ` id="${anchor}"`) === true ? [] : `${from}: ${link}`;
    }),
  );
}

tabTest('the site lists every page, has no dead link, and finds what readers search for', async ({ t, openUrl }) => {
  const page = await openUrl(await serve(t));
  assert.deepEqual(deadLinks(), []);
  const sidebar = await page.locator('.VPSidebar').innerHTML();
  const unlisted = filesIn(path.join(ROOT, 'docs'), '.md').filter(
    (file) => !sidebar.includes(`/docs/${file.slice(0, -3)}.html`),
  );
  assert.deepEqual(unlisted, ['README.md']);
  await screenshot(page, 'manual');

  // The button does nothing until Vue has taken over the static page.
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
  for (const [words, address] of Object.entries(SEARCHES)) {
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill(words);
    const first = page.locator(`#localsearch-item-0 a[href^="${address}"]`);
    await first.waitFor();
    await screenshot(page, `search for ${words}`);
    await first.click();
    await page.waitForURL(({ pathname, hash }) => `${pathname}${hash}`.startsWith(address));
    await screenshot(page, `page for ${words}`);
  }
});
