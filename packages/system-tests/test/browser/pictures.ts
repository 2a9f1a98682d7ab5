/**
 * Takes pictures of the web page, from a real cluster with the sample data and some traffic. Run it after `make build`:
 *
 *     node packages/system-tests/dist/test/browser/pictures.js [DIRECTORY]
 *
 * Without a directory, it writes the pictures of the README and the manual. With one, it writes every page there, for a
 * review of the design: empty, full, failing and disconnected, in both themes, for a desktop and for a phone.
 *
 * A regular expression after the directory, such as `full-(keys|queues)`, selects some of the views.
 * `sh tools/install-test-tools.sh chromium` installs the browser with the fonts of the manual's pictures.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { startSample } from '@quorate/server/page';
import type { Page } from 'playwright-core';
import { launch, openTab, screenshot, settled, type TabOptions } from './browser.js';
import { Site } from './site.js';

const IMAGES = new URL('../../../../../docs/images/', import.meta.url);
const PAGES = [
  'overview',
  'keys',
  'history',
  'queues',
  'schedules',
  'locks',
  'leases',
  'members',
  'watchers',
  'users',
  'backups',
  'checks',
  'slow-requests',
];
/** Pixels of a picture for each pixel of the layout. */
const SCALE = 1.5;
const [, , folder, wanted = ''] = process.argv;
const faults: string[] = [];
const ending = new AbortController();
const browser = await launch();
const site = await Site.start('secure');

async function open(view: string, options: TabOptions = {}): Promise<Page> {
  const page = await openTab(browser, `${site.origin()}/ui/#/${view}`, faults, {
    token: await site.token('root'),
    ...options,
  });
  await settled(page);
  return page;
}

async function show(page: Page, view: string): Promise<void> {
  await page.evaluate(`location.hash = ${JSON.stringify(`#/${view}`)}`);
  await settled(page);
}

/** Writes and reads at a rate that rises and falls, so that the charts have something to draw. */
async function makeTraffic(): Promise<void> {
  for (let step = 0; !ending.signal.aborted; step += 1) {
    const calls = Array.from({ length: Math.round(4 + 2 * Math.sin(step / 60) + Math.sin(step / 17)) }, (_, at) =>
      at === 0
        ? site.store.kv.put(`metrics/visits/${step % 8}`, String(step))
        : site.store.kv.get(`metrics/visits/${at}`),
    );
    await Promise.allSettled([...calls, delay(50)]);
  }
}

async function fill(): Promise<void> {
  // A failed job's panel shows its stack trace, and the pictures should not show this machine's paths.
  const root = new URL('../../', IMAGES).href;
  Error.prepareStackTrace = (error, frames) => [error, ...frames].map(String).join('\n    at ').replaceAll(root, '');

  await site.addUser('checkout', { 'shop/': 'readwrite' });
  await site.addUser('support', { 'shop/orders/': 'read', 'shop/config/': 'read' });
  await startSample((name) => {
    // A client names its process by the host's name, and the pictures should not show this machine's.
    os.hostname = () => name.replace(/\/.*/, '');
    syncBuiltinESMExports();
    return site.connect('checkout');
  }, ending.signal);
}

async function review(): Promise<void> {
  const page = await open('overview');
  const everyPage = async (state: string, depthMax = 0): Promise<void> => {
    for (const name of PAGES.filter((one) => new RegExp(wanted).test(`${state}-${one}`))) {
      await show(page, name);
      await screenshot(page, `${state}-${name}`, folder);
      // Two steps lead from a list of queues to a job, and from a folder to a key.
      for (let depth = 1; depth <= depthMax && (await page.locator('.panel').count()) === 0; depth += 1) {
        const row = page.locator('tr.opens').first();
        if ((await row.count()) === 0) break;
        await row.press('Enter');
        await settled(page);
        await screenshot(page, `${state}-${name}-${depth}`, folder);
      }
    }
  };
  await everyPage('empty');
  await fill();
  void makeTraffic();
  await everyPage('full', 2);
  await Promise.all(['node2', 'node3'].map((name) => site.cluster.member(name).kill()));
  await show(page, 'overview');
  await page.getByRole('banner').getByText('No quorum').waitFor();
  await everyPage('failing');
  await site.cluster.member('node1').kill();
  await page.getByRole('banner').getByText('Disconnected').waitFor();
  await everyPage('disconnected');
}

async function save(page: Page, name: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', {
    format: 'webp',
    quality: 85,
    clip: { x: 0, y: 0, width: 0, height: 0, ...page.viewportSize(), scale: SCALE },
  });
  mkdirSync(IMAGES, { recursive: true });
  writeFileSync(new URL(`${name}.webp`, IMAGES), Buffer.from(data, 'base64'));
}

async function manual(): Promise<void> {
  await fill();
  void makeTraffic();
  const page = await open('overview', { width: 1440, height: 900, scale: SCALE });
  // The charts show a minute, and a change of leader gives the time axis something to show.
  await delay(25_000);
  const { members } = await site.store.client.cluster.members();
  const leader = await site.leader();
  await site.store.client.maintenance.moveLeader(members.find(({ name }) => name !== leader.name)?.id ?? 0n);
  await delay(28_000);
  await save(page, 'overview');
  await page.setViewportSize({ width: 1440, height: 660 });
  await show(page, 'keys?prefix=shop/config/&key=shop/config/database');
  await save(page, 'keys');
  for (const [name, view, text, colorScheme] of [
    ['history', 'history?prefix=shop/config/', 'database', 'dark'],
    ['queues', 'queues?name=shop/emails', 'receipt-10482', 'light'],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await show(page, view);
    await page.locator('tr.opens', { hasText: text }).first().press('Enter');
    await settled(page);
    await save(page, name);
  }
}

try {
  await (folder === undefined ? manual() : review());
} finally {
  ending.abort();
  await browser.close();
  await site.stop();
}
if (faults.length > 0) throw new Error(faults.join('\n'));
