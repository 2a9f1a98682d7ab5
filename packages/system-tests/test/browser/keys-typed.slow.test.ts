/** Tests that the editor shows every character, holds a whole value, and never drops what was typed. */
import assert from 'node:assert/strict';
import { goTo, press, sees } from './actions.js';
import { browserTest, type Page, screenshot } from './harness.js';
import { button, editor, fill, holds, row, save } from './keys-support.js';

const undoDiscard = (page: Page) => button(page.locator('.toast', { hasText: 'discarded' }), 'Undo').press('Enter');

browserTest('a control character does not hide the other characters that cannot be seen', async ({ store, open }) => {
  await store.kv.put('unseen/a', '{"role":"admin\u200b","title":"It\u0092s"}');
  const page = await open('keys?key=unseen/a');
  await sees(page, 'characters that cannot be seen');
  assert.match(await page.getByLabel('Details').locator('pre').innerText(), /admin\\u\{200b\}.*It\\u\{92\}s/s);
});

browserTest('typing over a whole large value replaces all of it', async ({ store, open }) => {
  await store.kv.put('whole/a', JSON.stringify({ items: Array.from({ length: 12_000 }, (_, id) => ({ id })) }));
  const page = await open('keys?key=whole/a', { width: 1280 });
  await sees(page, 'only the start of a large value');
  assert.equal(await editor(page).count(), 0);
  await screenshot(page, 'keys-preview');
  await press(page, 'Edit the whole value');
  await editor(page).press('Control+a');
  await page.keyboard.insertText('{"items":[]}');
  await press(page, 'Save…');
  await press(page, 'Save');
  await holds(store, 'whole/a', '{"items":[]}');
});

browserTest(
  'Delete spares a change that a draft hides, and no action drops the draft for good',
  async ({ store, open }) => {
    await store.kv.put('kept/a', 'one');
    const page = await open('keys?prefix=kept/&key=kept/a');
    const remove = async (): Promise<void> => {
      await press(page, 'Delete this key');
      await press(page, 'Delete 1 key');
    };
    const bringsBack = async (text: string): Promise<void> => {
      await undoDiscard(page);
      assert.equal(await editor(page).inputValue(), text);
      await press(page, 'Discard');
      await button(page.locator('.toast', { hasText: 'discarded' }), 'Dismiss').press('Enter');
    };

    await editor(page).fill('mine');
    await store.kv.put('kept/a', 'theirs');
    await sees(page, 'while you were editing');
    await button(page, 'Delete this key').press('Enter');
    await page.locator('.toast.bad').getByText('Discard your edit to see that change').waitFor();
    await holds(store, 'kept/a', 'theirs');

    await press(page, 'Save…');
    await press(page, 'Discard yours');
    await bringsBack('mine');

    await editor(page).fill('before the upload');
    await page
      .locator('input[type=file]')
      .setInputFiles({ name: 'a', mimeType: 'text/plain', buffer: Buffer.from('file') });
    await press(page, 'Save');
    await holds(store, 'kept/a', 'file');
    await bringsBack('before the upload');

    await editor(page).fill('before the deletion');
    await remove();
    await holds(store, 'kept/a', undefined);
    await bringsBack('before the deletion');
  },
);

browserTest('the editor goes on from its own save, although reads are slow', async ({ store, open }) => {
  await store.kv.put('slow/a', 'one');
  const page = await open('keys?key=slow/a');
  await editor(page).waitFor();
  await page.route('**/keys/get', () => {});
  await save(page, 'two');
  await press(page, 'Save');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal(await editor(page).inputValue(), 'two');

  // The user closes the dialog while the second save is on its way, and types on.
  await editor(page).fill('three');
  await press(page, 'Save…');
  const typeOn = async (): Promise<void> => {
    await press(page, 'Cancel');
    await editor(page).fill('four');
  };
  await page.route('**/keys/put', (route) => typeOn().then(() => route.continue()), { times: 1 });
  await press(page, 'Save');
  await page.locator('.toast', { hasText: 'Saved' }).nth(1).waitFor();
  await press(page, 'Save…');
  await press(page, 'Save');
  await holds(store, 'slow/a', 'four');
});

browserTest('the Undo of a discarded edit outlasts later messages', async ({ store, open }) => {
  const page = await open('keys?prefix=lasting/');
  for (const name of 'abcd') {
    await store.kv.put(`lasting/${name}`, '');
    await goTo(page, `keys?key=lasting/${name}`);
    await page.getByRole('heading', { name: `lasting/${name}` }).waitFor();
    await editor(page).fill(`typed ${name}`);
    await press(page, 'Discard');
  }
  await goTo(page, 'keys?key=lasting/a');
  await page.getByRole('heading', { name: 'lasting/a' }).waitFor();
  await button(page.locator('.toast', { hasText: 'lasting/a' }), 'Undo').press('Enter');
  assert.equal(await editor(page).inputValue(), 'typed a');
});

browserTest('a conflict that is settled leaves no error', async ({ store, open }) => {
  await store.kv.put('settled/a', 'one');
  const page = await open('keys?key=settled/a');
  await save(page, 'mine');
  await store.kv.put('settled/a', 'theirs');
  await press(page, 'Save');
  await press(page, 'Replace theirs with yours');
  await sees(page, 'Saved settled/a');
  assert.equal(await page.locator('.toast.bad').count(), 0);
});

browserTest('New key points out what a paste changes or hides', async ({ open }) => {
  const page = await open('keys?prefix=pasted/');
  await press(page, 'New key');
  await page.getByRole('textbox', { name: /^Key/ }).fill('pasted/a\u200bb ');
  await sees(page, String.raw`cannot be seen: pasted/a\u{200b}b\x20`);
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.evaluate(String.raw`navigator.clipboard.writeText('a\r\nb')`);
  await editor(page).press('Control+v');
  await sees(page, 'from CRLF into LF');
  await screenshot(page, 'keys-pasted');
});

browserTest('a search has no empty last page, and finds a word in the escapes of JSON', async ({ store, open }) => {
  const value = String.raw`{"a long name of a field": "Z\u00fcrich \uD83D\uDE00"}`;
  await fill(store, Object.fromEntries(Array.from({ length: 400 }, (_, at) => [`hits/${1_000 + at}`, value])));
  await store.kv.put('hits/last', 'Bern');
  const page = await open('keys?prefix=hits/&search=ZÜRICH 😀', { width: 1280 });
  await press(page, 'Next page');
  await row(page, '1200').waitFor();
  await sees(page, '200 hits on this page, which covers 201 keys');
  assert.equal(await button(page, 'Next page').count(), 0);
  assert.ok(((await row(page, '1200').boundingBox())?.y ?? -1) > 0, 'the new page shows its first row');

  await page.setViewportSize({ width: 390, height: 800 });
  await goTo(page, 'keys?prefix=hits/&search=Zürich');
  const hit = row(page, '1000').locator('mark');
  const [mark, cell] = [await hit.boundingBox(), await hit.locator('xpath=ancestor::td').boundingBox()];
  assert.ok(mark && cell && mark.x + mark.width <= cell.x + cell.width, 'a phone shows the whole hit');
  await screenshot(page, 'keys-hit-phone');
});
