/**
 * Reads the site that `npm run docs` builds and serves. The harness fails the test if a page asks another host for
 * anything.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { installerEnvironment } from '@quorate/testkit/common/installer';
import { type Page, screenshot, tabTest } from '../browser/harness.js';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));
const SITE = path.join(ROOT, 'tools/site/dist/site');
const OPENAPI = 'docs/reference/openapi.json';
const SEARCHES = {
  lock: '/docs/guide/locks.html',
  'lost quorum': '/docs/operating/emergencies/lost-majority.html',
  'change password': '/docs/guide/production.html#change-a-password',
};
/** The field's terms, each with a page that must be among the first three results. */
const TERMS = {
  mutex: 'guide/locks',
  optimistic: 'guide/transactions',
  contention: 'guide/transactions',
  'hot key': 'guide/transactions',
  'load shedding': 'guide/transactions',
  idempotent: 'guide/transactions',
  'dead letter': 'guide/queues',
  'at least once': 'guide/queues',
  'graceful shutdown': 'guide/production',
  pagination: 'guide/keys',
  'high availability': 'concepts',
  RBAC: 'operating/users',
  mTLS: 'operating/security',
  'disaster recovery': 'operating/emergencies/README',
};
/** The source of the Helm chart's values is their reference. */
const HELM_VALUES = 'values_yaml';
const USERS_PAGES = new RegExp(`^index|^docs/|${HELM_VALUES}`);
const DESK_PIXELS = 1400;
const PHONE_PIXELS = 390;
/** The narrowest cell in which a sentence can be read. */
const CELL_PIXELS_MIN = 200;

async function serve(t: TestContext): Promise<string> {
  const options = { cwd: ROOT, env: installerEnvironment() };
  const child = spawn(process.execPath, ['tools/tasks/main.mjs', 'docs'], options);
  const exited = once(child, 'exit');
  // A child's CPU time counts for the file that runs when it exits.
  t.after(async () => {
    child.kill();
    await exited;
  });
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
    [...filesIn(SITE, '.html'), OPENAPI].map((file) => [`/${file}`, readFileSync(path.join(SITE, file), 'utf8')]),
  );
  return [...pages].flatMap(([from, html]) =>
    [...html.matchAll(/<a [^>]*href="(\/[^"#]*)?(?:#([^"]+))?"/g)].flatMap(([link, to = from, anchor]) => {
      const page = pages.get(to === '/' ? '/index.html' : to);
      return page?.includes(anchor === undefined ? '' : ` id="${anchor}"`) === true ? [] : `${from}: ${link}`;
    }),
  );
}

/**
 * Returns what a reader cannot see in a window of this width: blocks that scroll sideways or end outside the window,
 * and on a phone narrow cells. A phone may scroll code, except the Helm chart's values.
 */
async function layoutFaults(page: Page, width: number): Promise<readonly string[]> {
  const files = filesIn(SITE, '.html').filter((file) => USERS_PAGES.test(file));
  assert.ok(files.length > 50 && files.some((file) => file.includes(HELM_VALUES)), `only ${files.join(', ')}`);
  await page.setViewportSize({ width, height: 900 });
  // Each page's content replaces the open page's, which is several times as fast as loading it with its scripts.
  return page.evaluate(`(async () => {
    const isPhone = innerWidth === ${PHONE_PIXELS};
    const faults = [];
    for (const file of ${JSON.stringify(files)}) {
      const html = await (await fetch('/' + file)).text();
      const content = new DOMParser().parseFromString(html, 'text/html').querySelector('#VPContent');
      document.querySelector('#VPContent').replaceWith(content);
      await document.fonts.ready;
      const report = (fault, { textContent }) => faults.push(file + ' at ${width} px, ' + fault + ': ' + textContent.slice(0, 60));
      for (const block of content.querySelectorAll(isPhone && !file.includes('${HELM_VALUES}') ? 'table' : 'table, pre')) {
        const isOutside = block.getBoundingClientRect().right > innerWidth + 1;
        if (isOutside || block.scrollWidth > block.clientWidth + 1) report('cut off', block);
      }
      for (const cell of isPhone ? content.querySelectorAll('td') : []) {
        if (cell.textContent.length > 40 && cell.clientWidth < ${CELL_PIXELS_MIN}) report('too narrow', cell);
      }
    }
    return faults;
  })()`);
}

/** Waits until Vue has taken over the static page, whose buttons do nothing until then. */
async function hydrated(page: Page): Promise<void> {
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
}

async function firstResults(page: Page, words: string): Promise<readonly string[]> {
  await page.getByRole('searchbox').fill('');
  await page.locator('#localsearch-item-0').waitFor({ state: 'detached' });
  await page.getByRole('searchbox').fill(words);
  await page.locator('#localsearch-item-0, .no-results').first().waitFor();
  return page.evaluate('[...document.querySelectorAll("a.result")].slice(0, 3).map((one) => one.pathname)');
}

tabTest(
  'the documentation site is searchable and has no missing pages, dead links or clipped content',
  async ({ t, openUrl }) => {
    const url = await serve(t);
    const page = await openUrl(url);
    assert.deepEqual(deadLinks(), []);
    assert.equal(await (await fetch(new URL(OPENAPI, url))).text(), readFileSync(path.join(ROOT, OPENAPI), 'utf8'));
    const sidebar = await page.locator('.VPSidebar').innerHTML();
    const unlisted = filesIn(path.join(ROOT, 'docs'), '.md').filter(
      (file) => !file.startsWith('internals') && !sidebar.includes(`/docs/${file.slice(0, -3)}.html`),
    );
    assert.deepEqual(unlisted, ['README.md']);
    assert.doesNotMatch(filesIn(SITE, '.html').join(), /internals|packages/);
    await screenshot(page, 'manual');

    await hydrated(page);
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

    const faults: string[] = [];
    await page.getByRole('button', { name: 'Search' }).click();
    for (const [words, name] of Object.entries(TERMS)) {
      const found = await firstResults(page, words);
      if (!found.includes(`/docs/${name}.html`)) faults.push(`"${words}" finds [${found.join(', ')}], and not ${name}`);
    }
    const home = await openUrl(url);
    await hydrated(home);
    for (const width of [DESK_PIXELS, PHONE_PIXELS]) faults.push(...(await layoutFaults(home, width)));
    assert.deepEqual(faults, []);
  },
);
