/**
 * Runs tests of the web page in Chromium. All test files of this directory share one browser and two clusters, so each
 * test uses keys, queues and users of its own. Members that a test kills are started again before the next.
 *
 *     browserTest('a key is shown', async ({ store, open }) => {
 *       await store.kv.put('shown/a', 'b');
 *       const page = await open('keys?prefix=shown/');
 *       await page.getByRole('cell', { name: 'a' }).waitFor();
 *     });
 */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientStore } from '@quorate/client';
import { type ProcessMember, shareOf } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import type { Browser, Locator, Page } from 'playwright-core';
import { launch, openTab, type TabOptions } from './browser.js';
import { type Mode, Site } from './site.js';

export type { Page } from 'playwright-core';
export { checkAccessibility, screenshot, settled } from './browser.js';
export { PASSWORD, type Site } from './site.js';

export interface OpenOptions extends TabOptions {
  /** The user who is logged in, in the secure mode. Default: root. With null, the page shows its login form. */
  readonly user?: string | null;
  /** The member that serves the page. Default: node1, or with `readOnly` node3. */
  readonly member?: ProcessMember;
  readonly readOnly?: boolean;
}

export interface Visit {
  readonly t: TestContext;
  /** Opens a whole address, for a test that starts its own server. */
  readonly openUrl: (url: string, options?: TabOptions) => Promise<Page>;
}

export interface SiteVisit extends Visit {
  readonly mode: Mode;
  readonly site: Site;
  /** A client with every permission. */
  readonly store: ClientStore;
  /** Opens a view, such as `keys?prefix=a/`, in a new tab. */
  readonly open: (view: string, options?: OpenOptions) => Promise<Page>;
}

/** Clicks twice at the same place, as a hand does, whatever lies there by the second click. */
export async function doubleClick(target: Locator, gapMs: number = 150): Promise<void> {
  await target.hover();
  const { mouse } = target.page();
  for (const waitMs of [gapMs, 0]) {
    await mouse.down();
    await mouse.up();
    await sleep(waitMs);
  }
}

/** Clicks where the last click was, late enough that the page does not take the two for a double click. */
export async function clickAgain(target: Locator): Promise<void> {
  await sleep(550);
  await target.click();
}

const CLOSE_TIMEOUT_MS = 20_000;
/** Some calls of the browser have no time limit. One that hangs must not keep the later tests from running. */
const TEST_TIMEOUT_MS = 600_000;

let browser: Promise<Browser> | undefined;
const sites = new Map<Mode, Promise<Site>>();

after(() =>
  Promise.allSettled([
    browser?.then((one) => one.close()),
    ...[...sites.values()].map(async (one) => (await one).stop()),
  ]),
);

/** Chromium may never confirm the closing of a tab that is loading a page. The next test then gets a new browser. */
async function closeTabs(running: Browser): Promise<void> {
  const closed = Promise.all(running.contexts().map((context) => context.close()));
  if ((await Promise.race([closed, sleep(CLOSE_TIMEOUT_MS, 'hung', { ref: false })])) !== 'hung') return;
  browser = undefined;
  await running.close();
}

/** Defines a test that needs the browser, but neither of the shared clusters. */
export function tabTest(name: string, body: (visit: Visit) => Promise<void>): void {
  test(name, { skip: skipWithout('chromium'), timeout: TEST_TIMEOUT_MS }, async (t) => {
    browser ??= launch();
    const running = await browser;
    const faults: string[] = [];
    try {
      await body({ t, openUrl: (url, options) => openTab(running, url, faults, options) });
    } catch (error) {
      for (const fault of faults) t.diagnostic(fault);
      for (const page of running.contexts().flatMap((context) => context.pages())) {
        const text = await page.innerText('body', { timeout: 2000 }).catch(String);
        t.diagnostic(`${page.url()} shows: ${text.replaceAll(/\s+/g, ' ').slice(0, 2000)}`);
      }
      throw error;
    } finally {
      await closeTabs(running);
    }
    assert.deepEqual(faults, []);
  });
}

/** Defines a test for each mode in the nightly run, and otherwise for the mode that the seed chooses. */
export function browserTest(
  name: string,
  body: (visit: SiteVisit) => Promise<void>,
  modes: readonly Mode[] = ['plain', 'secure'],
): void {
  // The turn comes from the name, so that a test has the same mode whichever other files run.
  for (const mode of shareOf(modes, name.length)) {
    tabTest(`${name} (${mode})`, async ({ t, openUrl }) => {
      const starting = sites.get(mode) ?? Site.start(mode);
      sites.set(mode, starting);
      const site = await starting;
      await site.mend();
      const open = async (view: string, options: OpenOptions = {}): Promise<Page> => {
        const { user = 'root', readOnly, member = site.cluster.member(readOnly ? 'node3' : 'node1') } = options;
        const token = mode === 'secure' && user !== null ? await site.token(user) : undefined;
        return openUrl(`${site.origin(member)}/ui/#/${view}`, { token, ...options });
      };
      await body({ t, mode, site, store: site.store, open, openUrl });
    });
  }
}
