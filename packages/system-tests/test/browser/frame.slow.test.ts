/**
 * Tests what all pages share: the login, the keyboard, the palette, a lost connection, a phone's layout, and the size
 * of the first load.
 */
import assert from 'node:assert/strict';
import { waitUntil } from '@quorate/testkit';
import { browserTest, checkAccessibility, PASSWORD, type Page, screenshot, settled } from './harness.js';

/** The most bytes that the browser may load before it shows a page. */
const FIRST_LOAD_MAX = 80_000;

function shows(page: Page, title: string): Promise<void> {
  return page.getByRole('navigation', { name: 'Path' }).getByRole('link', { name: title, exact: true }).waitFor();
}

async function command(page: Page, text: string, option: string): Promise<void> {
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: 'Find pages' }).fill(text);
  await page.getByRole('option', { name: option, selected: true }).waitFor();
  await page.keyboard.press('Enter');
}

async function logIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
}

browserTest(
  'a user is taken to the requested page after logging in, and can log out',
  async ({ site, open }) => {
    await site.addUser('visitor');
    const page = await open('leases', { user: null });
    await logIn(page, 'visitor', 'a wrong password');
    await page.getByRole('alert').waitFor();
    await screenshot(page, 'login');
    await checkAccessibility(page);
    await logIn(page, 'visitor', PASSWORD);
    await shows(page, 'Leases');
    await page.reload();
    await page.getByRole('navigation', { name: 'Pages' }).getByText('visitor').waitFor();
    // The form can appear before the logout reloads the page, and a script that runs during the reload fails.
    await Promise.all([page.waitForEvent('load'), page.getByRole('button', { name: 'Log out' }).click()]);
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    assert.doesNotMatch(await page.evaluate<string>('JSON.stringify([sessionStorage, localStorage])'), /token/);
  },
  ['secure'],
);

browserTest(
  'the login form reappears when the session token becomes invalid',
  async ({ site, store, open }) => {
    await site.addUser('leaver');
    const page = await open('overview', { user: 'leaver' });
    await shows(page, 'Overview');
    await store.client.auth.deleteUser('leaver');
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
  },
  ['secure'],
);

browserTest(
  'keyboard shortcuts open pages, the command palette and the help',
  async ({ open }) => {
    const page = await open('overview');
    await shows(page, 'Overview');
    await page.keyboard.type('gm');
    await shows(page, 'Members');
    await command(page, 'sched', 'Schedules');
    await shows(page, 'Schedules');
    await page.goBack();
    await shows(page, 'Members');

    await command(page, 'dark', 'Use the dark theme');
    await page.locator('html[data-theme=dark]').waitFor();
    await page.reload();
    await page.getByRole('radio', { name: 'Dark', checked: true }).press('ArrowLeft');
    await page.locator('html[data-theme=light]').waitFor();

    await page.keyboard.press('?');
    await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
    await screenshot(page, 'help');
    await checkAccessibility(page);
    await page.keyboard.press('Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await page.keyboard.press('Control+k');
    await page.getByRole('combobox', { name: 'Find pages' }).waitFor();
    await screenshot(page, 'palette');
    await checkAccessibility(page);
  },
  ['plain'],
);

browserTest(
  'pages are reachable through the menu on a phone',
  async ({ open }) => {
    const page = await open('overview', { width: 390 });
    await page.getByRole('button', { name: 'Menu' }).click();
    await page.getByRole('dialog').getByRole('link', { name: 'Queues' }).click();
    await shows(page, 'Queues');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  },
  ['plain'],
);

browserTest(
  'the command palette autocompletes keys and opens past revisions',
  async ({ store, open }) => {
    const { revision } = await store.kv.put('palette/deep/key', 'the first value');
    await store.kv.put('palette/deep/key', 'the second value');
    const page = await open('overview');
    await shows(page, 'Overview');
    await page.keyboard.press('Control+k');
    await page.getByRole('combobox', { name: 'Find pages' }).fill('palette/d');
    for (const [option, key] of [
      ['palette/deep/', 'Tab'],
      ['palette/deep/', 'ArrowDown'],
      ['palette/deep/key', 'Enter'],
    ] as const) {
      await page.getByRole('option', { name: option, exact: true, selected: true }).waitFor();
      await page.keyboard.press(key);
    }
    await page.getByRole('table').getByText('the second value').waitFor();
    await command(page, `@${revision}`, `at revision ${revision}`);
    await page.getByRole('table').getByText('the first value').waitFor();
  },
  ['plain'],
);

browserTest(
  'table rows and the details panel can be operated with the keyboard',
  async ({ store, open }) => {
    for (const name of ['a', 'b\u202egnp.exe']) await store.kv.put(`rows/${name}`, 'x');
    const page = await open('keys?prefix=rows/');
    await page.getByRole('cell', { name: /b ?\\u\{202e\} ?gnp\.exe/ }).waitFor();
    for (const key of ['j', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
    const panel = page.getByRole('region', { name: 'Details' });
    assert.equal(await panel.getByRole('heading').first().textContent(), 'rows/b\\u{202e}gnp.exe');
    await panel.getByRole('separator').press('ArrowLeft');
    await panel.locator('[role=separator][aria-valuenow="512"]').waitFor();
    await page.keyboard.press('Escape');
    await panel.waitFor({ state: 'detached' });
    await page.keyboard.press('/');
    await page.locator('input[type=search]:focus').waitFor();
  },
  ['plain'],
);

browserTest('the web UI keeps showing the last known data while it is disconnected', async ({ site, store, open }) => {
  await store.kv.put('outage/before', 'x');
  const member = site.cluster.member('node2');
  const page = await open('keys?prefix=outage/', { member });
  const row = page.getByRole('cell', { name: 'before' });
  await row.waitFor();
  await member.kill();
  await page.getByText(/cannot be reached. What you see is \d+\s(?:s|min) old/).waitFor();
  assert.ok(await row.isVisible());
  await site.mend();
  await page.getByText('cannot be reached').waitFor({ state: 'detached' });
  await store.kv.put('outage/before', 'written afterwards');
  await page.getByRole('cell', { name: 'written afterwards' }).waitFor();
});

browserTest(
  'every page passes accessibility checks in both themes and fits a phone screen',
  async ({ site, open }) => {
    await site.addUser('accessible', { 'accessible/': 'read' });
    const page = await open('overview', { user: 'accessible' });
    await settled(page);
    const links = await page.getByRole('navigation', { name: 'Pages' }).getByRole('link').all();
    assert.equal(links.length, 13);
    for (const link of links) {
      await link.click();
      await settled(page);
      await checkAccessibility(page);
      await page.setViewportSize({ width: 390, height: 844 });
      const overflow = `(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)(document.querySelector('.page-body'))`;
      await waitUntil(async () => (await page.evaluate(overflow)) === 0, `${page.url()} fits`);
      await page.setViewportSize({ width: 1440, height: 900 });
    }
  },
  ['secure'],
);

browserTest(
  'the initial page load stays within its size budget',
  async ({ open }) => {
    const page = await open('overview');
    await shows(page, 'Overview');
    await settled(page);
    const bytes = await page.evaluate<number>(
      `performance.getEntries().filter((one) => !one.name.includes('/api/')).reduce((sum, one) => sum + (one.encodedBodySize ?? 0), 0)`,
    );
    assert.ok(bytes > 10_000 && bytes < FIRST_LOAD_MAX, `${bytes} bytes`);
  },
  ['plain'],
);
