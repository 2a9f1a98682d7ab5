/** Tests what the shared components promise on every screen: double clicks, errors of dialogs, and toasts. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { sees } from './actions.js';
import { browserTest, doubleClick, type Page } from './harness.js';

const SIZES = [
  { width: 1024, height: 768 },
  { width: 1280, height: 800 },
  { width: 390, height: 844 },
];

/** Whether a user sees the middle of every element that the selector matches, and could click there. */
function areUncovered(page: Page, selector: string): Promise<boolean> {
  return page.evaluate(`[...document.querySelectorAll('${selector}')].every((one) => {
    const { x, y, width, height } = one.getBoundingClientRect();
    return one.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  })`);
}

browserTest(
  'a double click counts as one click, except for paging and on the keyboard',
  async ({ store, open }) => {
    const queue = store.queue('kit-clicks');
    await queue.add(1);
    const page = await open('queues?name=kit-clicks');
    const [pause, resume] = [page.getByRole('button', { name: 'Pause' }), page.getByRole('button', { name: 'Resume' })];
    const clicks = `window.clicks = 0; document.addEventListener('click', () => { clicks += 1; })`;
    await page.evaluate(clicks);
    await doubleClick(pause);
    await resume.waitFor();
    assert.equal(await page.evaluate('clicks'), 1);

    await resume.press('Enter');
    await page.locator('button:not([aria-disabled])', { hasText: 'Pause' }).press('Enter');
    await resume.waitFor();

    // The second click lands beside the dialog that the first has opened.
    await page.evaluate(`location.hash = '#/keys?key=kit-clicks'`);
    await doubleClick(page.getByRole('button', { name: 'Copy as code' }));
    assert.ok(await page.getByRole('dialog').isVisible());
    await page.keyboard.press('Escape');

    // A button for paging counts each click.
    await Promise.all(Array.from({ length: 210 }, (_, at) => store.queue('kit-pages').add(at)));
    await page.setViewportSize({ width: 1280, height: 2400 });
    await page.evaluate(`location.hash = '#/queues?name=kit-pages'`);
    await page.evaluate('clicks = 0');
    await doubleClick(page.getByRole('button', { name: 'Next page' }));
    assert.equal(await page.evaluate('clicks'), 2);
  },
  ['plain'],
);

browserTest(
  'the error of a long dialog is in view, and a toast covers no button',
  async ({ store, open }) => {
    await store.kv.put('kit/long', 'first');
    const page = await open('keys?prefix=kit/&key=kit/long');
    const editor = page.getByRole('textbox', { name: 'Value', exact: true });
    await editor.fill('a line\n'.repeat(200));
    await page.getByRole('button', { name: 'Save…' }).click();
    const json = { error: { code: 'too-large', message: 'the command is too large' } };
    await page.route('**/keys/put', (route) => route.fulfill({ status: 413, json }), { times: 1 });
    await page.getByRole('button', { name: 'Save', exact: true }).press('Enter');
    await page.getByRole('alert').waitFor();
    for (const size of SIZES) {
      await page.setViewportSize(size);
      assert.ok(await areUncovered(page, 'dialog [role=alert], dialog footer button'), `${size.width}`);
    }

    await page.getByRole('button', { name: 'Save', exact: true }).press('Enter');
    await page.getByText(/^Saved kit\/long as revision/).waitFor();
    await editor.fill('third');
    for (const size of SIZES) {
      await page.setViewportSize(size);
      assert.ok(await areUncovered(page, '.panel-foot button, .toast button'), `${size.width}`);
    }
  },
  ['plain'],
);

browserTest(
  'a run of clicks turns a page each, and is not swallowed by another button',
  async ({ store, open }) => {
    const queue = store.queue('kit-run');
    await queue.addMany(Array.from({ length: 250 }, (_, value) => ({ value })));
    const page = await open('queues?name=kit-run');
    const click = async (clickCount: number): Promise<void> => {
      await page.mouse.down({ clickCount });
      await page.mouse.up({ clickCount });
    };
    for (const count of [1, 2, 3]) {
      await page.getByRole('button', { name: 'Next page' }).hover();
      await click(count);
      await sees(page, `${50 * count + 1}–`);
    }

    await page.getByRole('button', { name: 'Pause' }).hover();
    await click(1);
    await click(2);
    await page.getByRole('button', { name: 'Resume', disabled: false }).hover();
    await sleep(550);
    await click(3);
    await sees(page, 'Queue resumed.');
    await queue.destroy();
  },
  ['plain'],
);

browserTest(
  'the page says so if a proxy holds back the reports, or the member has other calls',
  async ({ open }) => {
    const page = await open('overview');
    await page.route('**/api/1/stream', () => {});
    await page.reload();
    await sees(page, 'Live reports do not arrive.');
    assert.doesNotMatch(await page.innerText('body'), /cannot be reached/);
    await page.route('**/api/1/session', (route) => route.abort());
    await sees(page, 'cannot be reached. What you see');

    await page.route('**/api/1/session', async (route) => {
      const session = (await (await route.fetch()).json()) as object;
      await route.fulfill({ json: { ...session, callsVersion: undefined } });
    });
    await page.reload();
    await sees(page, 'Open /ui/ of a member instead');
  },
  ['plain'],
);
