/** Tests that the Keys page shows every character, and names all that an action skips. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { goTo, press, sees } from './actions.js';
import { browserTest, screenshot } from './harness.js';
import { button, editor, fill, holds, row } from './keys-support.js';

browserTest('a search and the editor show the characters that cannot be seen', async ({ store, open }) => {
  const gaps = [' ', '  ', '\t', '\n', '\u00a0', '\u2003'];
  await fill(store, Object.fromEntries(gaps.map((gap) => [`gaps/a${gap}b`, `admin\u200b\u202e${'x'.repeat(200)}`])));
  const page = await open('keys?prefix=gaps/&search=a&in=keys');
  await sees(page, '6 hits');
  assert.deepEqual((await page.locator('.keys-name').allTextContents()).toSorted(), [
    'a  b',
    'a b',
    'a\\nb',
    'a\\tb',
    'a\\u{2003}b',
    'a\\u{a0}b',
  ]);
  assert.match(await row(page, 'a\\tb').innerText(), /admin\\u\{200b\}\\u\{202e\}x+…/);
  await row(page, 'a\\tb').click();
  await sees(page, 'characters that cannot be seen');
  assert.match(await page.getByLabel('Details').locator('pre').innerText(), /^admin\\u\{200b\}\\u\{202e\}x/);
  await screenshot(page, 'hidden-characters');
});

browserTest("the editor's tools use the edit, and invalid JSON is not saved", async ({ store, open }) => {
  await store.kv.put('tools/a', 'old');
  const page = await open('keys?prefix=tools/&key=tools/a');
  await editor(page).fill('{"a": 1,}');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download the value')]);
  assert.equal(readFileSync(await download.path(), 'utf8'), '{"a": 1,}');
  await press(page, 'Discard');
  await press(page, 'Undo');
  await page.getByRole('radio', { name: 'JSON' }).click();
  await press(page, 'Save…');
  await page.locator('.toast').getByText('Invalid JSON').waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);

  await press(page, 'Discard');
  await store.kv.put('tools/a', 'plain text');
  await page.getByRole('radio', { name: 'Text', checked: true }).waitFor();

  await goTo(page, 'keys?prefix=line%0Abreak/');
  await press(page, 'New key');
  await press(page, 'Create key');
  await holds(store, 'line\nbreak/', '');
});

browserTest('Put back names the keys that it skips, before and after', async ({ store, open }) => {
  await fill(store, { 'skip/plain': 'good', 'skip/leased': 'good' });
  const { revision } = await store.kv.put('skip/session', 'good', { ttlMs: 600_000 });
  await store.kv.put('skip/plain', 'bad');
  await store.kv.put('skip/leased', 'bad', { ttlMs: 600_000 });
  await store.kv.delete('skip/session');

  const page = await open(`keys?prefix=skip/&revision=${revision}`);
  await press(page, /^Put back/);
  await sees(page, 'This skips 2 keys: skip/leased and skip/session.');
  assert.equal(await page.getByRole('list', { name: 'Differences' }).getByRole('listitem').count(), 1);
  await screenshot(page, 'skipped-keys');
  await press(page, 'Put back 1 key');
  await page.locator('.toast.bad').getByText('Put back 1 key. Skipped skip/leased and skip/session').waitFor();
});

browserTest('a large restore and a large undo say what they do meanwhile', async ({ store, open }) => {
  const keys = Array.from({ length: 3_500 }, (_, at) => `many/${1_000 + at}`);
  await fill(store, Object.fromEntries(keys.map((key) => [key, 'good'])));
  const page = await open('keys?prefix=many/');
  await press(page, 'Delete this folder');
  await press(page, 'Delete 3,500 keys');
  let steps = 0;
  await page.route('**/keys/restore', async (route) => {
    steps += 1;
    if (steps === 2) await sees(page, /Undoing: [\d,]+ keys so far. Keep this tab open./);
    await route.continue();
  });
  await press(page, 'Undo');
  await sees(page, 'Undone.');
  assert.ok(steps > 1);

  const { revision } = await store.kv.range({ prefix: 'many/', countOnly: true });
  await store.kv.deleteRange({ prefix: 'many/' });
  await goTo(page, `keys?prefix=many/&revision=${revision}`);
  await press(page, /^Put back/);
  await sees(page, 'A program that writes a key after its step overwrites it again.');
  await page.route('**/keys/restore', async (route) => {
    if (route.request().postDataJSON().from) await store.kv.put('many/1000', 'later');
    await route.continue();
  });
  await button(page.getByRole('dialog'), 'Put back 3,500 keys').click();
  await sees(page, 'Put back 3,500 keys.');
  await holds(store, 'many/1000', 'later');
});
