/** Starts Chromium, and opens tabs that report whatever the page must never do. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { CONDITION_TIMEOUT_MS, waitUntil } from '@quorate/testkit';
import { CHROMIUM_FLAGS } from '@quorate/testkit/common/chromium';
import { findTool } from '@quorate/testkit/common/tools';
import type { Browser, Page } from 'playwright-core';

export interface TabOptions {
  /** The window's width in pixels. Default: 1440. */
  readonly width?: number;
  readonly height?: number;
  /** Device pixels for each pixel of the layout. */
  readonly scale?: number;
  readonly theme?: 'light' | 'dark';
  /** The client certificate that the browser presents. */
  readonly certificate?: { readonly certFile: string; readonly keyFile: string };
  /** The token of a login, as if the user had filled in the form. */
  readonly token?: string | undefined;
}

export async function launch(): Promise<Browser> {
  const executablePath = findTool('chromium');
  if (executablePath === undefined) {
    throw new Error('chromium is missing: run tools/install-test-tools.sh, and see .tools/logs');
  }
  const { chromium } = await import('playwright-core');
  return chromium.launch({ executablePath, args: [...CHROMIUM_FLAGS] });
}

/**
 * Opens an address in a tab with storage of its own. A request to another origin, a violation of the content security
 * policy, a dialog of the browser and an uncaught error each add a line to `faults`.
 */
export async function openTab(
  browser: Browser,
  url: string,
  faults: string[],
  options: TabOptions = {},
): Promise<Page> {
  const { width = 1440, height = 900, scale = 1, theme = 'light', token, certificate } = options;
  const { origin, pathname } = new URL(url);
  const context = await browser.newContext({
    viewport: { width, height },
    deviceScaleFactor: scale,
    colorScheme: theme,
    reducedMotion: 'reduce',
    // The tests' own CA is not in the browser's store.
    ignoreHTTPSErrors: true,
    ...(certificate && {
      clientCertificates: [{ origin, certPath: certificate.certFile, keyPath: certificate.keyFile }],
    }),
  });
  context.setDefaultTimeout(CONDITION_TIMEOUT_MS);
  const page = await context.newPage();
  context.on('request', (request) => {
    if (new URL(request.url()).origin !== origin) faults.push(`a request to another address: ${request.url()}`);
  });
  page.on('pageerror', (error) => faults.push(`an error in the page: ${error.stack ?? error.message}`));
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted ?(?:Type|HTML)/i.test(message.text())) faults.push(message.text());
  });
  page.on('dialog', (dialog) => {
    if (dialog.type() !== 'beforeunload') faults.push(`a dialog of the browser: ${dialog.message()}`);
    dialog.accept().catch(() => undefined);
  });
  if (token !== undefined) {
    // The token is set only once, so that it stays away after a logout.
    const entry = JSON.stringify([`quorate ${pathname} token`, JSON.stringify(token)]);
    await page.addInitScript(
      `if (!sessionStorage.seeded) sessionStorage.setItem(...${entry}); sessionStorage.seeded = 1;`,
    );
  }
  await page.goto(url);
  return page;
}

interface Violation {
  readonly id: string;
  readonly impact: string;
  readonly nodes: readonly { readonly html: string; readonly failureSummary: string }[];
}

/** Fails if axe-core finds anything serious or critical in either theme. Only the contrast is checked twice. */
export async function checkAccessibility(page: Page): Promise<void> {
  const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe);
  const violations = await page.evaluate<Violation[]>(`(async () => {
    const { dataset } = document.documentElement;
    const { theme } = dataset;
    const found = [];
    for (const [name, only] of [['light', {}], ['dark', { runOnly: ['color-contrast'] }]]) {
      dataset.theme = name;
      found.push(...(await axe.run({ resultTypes: ['violations'], preload: false, ...only })).violations);
    }
    dataset.theme = theme;
    return found;
  })()`);
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
  const lines = serious.flatMap(({ id, nodes }) =>
    nodes.slice(0, 3).map((node) => `${id}: ${node.html}\n${node.failureSummary}`),
  );
  assert.ok(lines.length === 0, `${page.url()} is not accessible:\n${lines.join('\n')}`);
}

/** Saves the page in both themes, for a desk and for a phone, if the variable SCREENSHOTS names a directory. */
export async function screenshot(
  page: Page,
  name: string,
  folder: string | undefined = process.env['SCREENSHOTS'],
): Promise<void> {
  if (folder === undefined) return;
  const size = page.viewportSize();
  for (const viewport of [
    { width: 1280, height: 800 },
    { width: 390, height: 844 },
  ]) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      // Charts draw themselves again in the frame after a change of size or theme.
      await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
      await page.screenshot({ path: path.join(folder, `${name}-${viewport.width}-${colorScheme}.png`) });
    }
  }
  if (size !== null) await page.setViewportSize(size);
}

/** Waits until the page that the address names is drawn, and none of its parts is still loading. */
export async function settled(page: Page): Promise<void> {
  await page.locator('main h1').waitFor();
  const isSettled = `(async () => {
    for (let frame = 0; frame < 5; frame += 1) {
      await new Promise(requestAnimationFrame);
      if (document.querySelector('.loading')) return false;
    }
    return true;
  })()`;
  await waitUntil(() => page.evaluate<boolean>(isSettled), 'the page has loaded');
}
