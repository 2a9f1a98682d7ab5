/** Tests in a browser that Keys and History change only what was edited, and show only what is true. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { browserTest, checkAccessibility, PASSWORD, type Page, screenshot } from './harness.js';
import { button, editor, fill, holds, loseResponse, row, save } from './keys-support.js';

const piece = fc.constantFrom('a', ' ', '\t', '\n', '\r\n', '\r', '\ufeff', '\0', 'é', 'e\u0301', '😀', '\u2028');
const text = fc.array(piece, { maxLength: 5 }).map((pieces) => pieces.join(''));
const json = fc
  .array(fc.constantFrom('', '', ' ', '  ', '\t'), { minLength: 8, maxLength: 8 })
  .map((spaces) =>
    '_{_"a":_12345678901234567890,"a"_:[_],_"b":[1.50_,"MARK"]}_'.replaceAll('_', () => spaces.pop() ?? ''),
  );
const VALUES: readonly Buffer[] = [
  json,
  json.chain((one) => fc.constantFrom(`${one}\n`, `${one}\r\n`, `\ufeff${one}`)),
  fc.tuple(text, text).map((ends) => ends.join('MARK')),
  fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.concat([Buffer.from('MARK'), bytes, Buffer.of(0xff)])),
].flatMap((values: fc.Arbitrary<string | Buffer>) =>
  fc.sample(values, { seed: 1, numRuns: 4 }).map((value) => Buffer.from(value)),
);

async function palette(page: Page, typed: string): Promise<void> {
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: 'Find pages' }).fill(typed);
  await page.keyboard.press('Enter');
}

browserTest(
  'in every view of a random value, Save changes the edited byte and no other',
  async ({ store, open }) => {
    const page = await open('keys');
    for (const [at, value] of VALUES.entries()) {
      const key = `bytes/${at}`;
      await store.kv.put(key, value);
      await page.evaluate(`location.hash = '#/keys?prefix=bytes/&key=${key}'`);
      await page.getByRole('heading', { name: key, exact: true }).waitFor();
      await editor(page).waitFor();

      for (const [view, letter] of [
        ['JSON', 'O'],
        ['Hex', 'U'],
        ['Text', 'I'],
      ] as const) {
        const radio = page.getByRole('radio', { name: view });
        await radio.press('Enter');
        const isRefused = !(await radio.isChecked()) || !(await editor(page).isEditable());
        assert.ok(await button(page, 'Save…').isDisabled(), `${view} changes ${value.toString('hex')}`);
        if (isRefused) continue;

        // Taking an edit back leaves nothing to save.
        const shown = await editor(page).inputValue();
        await editor(page).fill(`${shown}0`);
        await editor(page).fill(shown);
        assert.ok(await button(page, 'Save…').isDisabled());

        const hex = letter.charCodeAt(0).toString(16);
        await editor(page).fill(
          view === 'Hex' ? shown.replace(/(4d\s+)..(\s+52\s+4b)/, `$1${hex}$2`) : shown.replace(/M.RK/, `M${letter}RK`),
        );
        if ((await editor(page).getAttribute('aria-invalid')) !== null) {
          await button(page, 'Discard').press('Enter');
          continue;
        }
        await button(page, 'Save…').press('Enter');
        await button(page, 'Save').press('Enter');
        await page.getByRole('dialog').waitFor({ state: 'detached' });
        const { value: saved, version } = (await store.kv.get(key)) ?? assert.fail();
        assert.deepEqual(saved, Buffer.from(value.toString('latin1').replace('MARK', `M${letter}RK`), 'latin1'));
        await page.getByText(`${version}, created at`).waitFor();
      }
      assert.notDeepEqual((await store.kv.get(key))?.value, value);
    }
  },
  ['plain'],
);

browserTest(
  'a new key has the value as it was typed, and Escape and Cancel can be undone',
  async ({ store, open }) => {
    const page = await open('keys?prefix=typed/');
    await button(page, 'New key').click();
    await page.getByLabel('Key', { exact: true }).fill('typed/a');
    await editor(page).fill('{"a": 1}');
    await page.getByRole('radio', { name: 'JSON' }).click();
    await editor(page).fill('{\n "a": 1\n}');
    await page.keyboard.press('Escape');
    await button(page, 'Undo').press('Enter');
    await button(page, 'Cancel').press('Enter');
    await button(page, 'Undo').press('Enter');
    await button(page, 'Create key').click();
    await holds(store, 'typed/a', '{\n "a": 1\n}');
  },
  ['plain'],
);

browserTest(
  'repeating Save or New key after a lost response writes nothing twice, and blames nobody',
  async ({ store, open }) => {
    await store.kv.put('lost/a', 'one');
    const page = await open('keys?prefix=lost/&key=lost/a');
    await save(page, 'two');
    await loseResponse(page, 'keys/put');
    await button(page, 'Save').press('Enter');
    await page.getByRole('alert').getByText('did not respond').waitFor();
    await button(page, 'Save').press('Enter');
    await page.getByText('The key already has this value').waitFor();
    assert.doesNotMatch(await page.innerText('body'), /Somebody|while you were editing|not saved/);
    assert.equal((await store.kv.get('lost/a'))?.version, 2);

    await button(page, 'New key').click();
    await page.getByLabel('Key', { exact: true }).fill('lost/b');
    await loseResponse(page, 'keys/put');
    await button(page, 'Create key').press('Enter');
    await page.getByRole('alert').getByText('did not respond').waitFor();
    await store.kv.delete('lost/b');
    await button(page, 'Create key').press('Enter');
    await page.getByText('since your first attempt').waitFor();
    assert.equal(await store.kv.get('lost/b'), undefined);
  },
  ['plain'],
);

browserTest(
  'a draft returns to its author after a login, and never to the next user of the tab',
  async ({ site, store, open }) => {
    await site.addUser('drafter', { 'drafts/': 'readwrite' });
    await site.addUser('successor', { 'drafts/': 'read' });
    await store.kv.put('drafts/a', 'stored');
    const page = await open('keys?prefix=drafts/&key=drafts/a', { user: 'drafter' });
    await editor(page).fill('my secret');
    for (const [user, expected] of [
      ['drafter', 'my secret'],
      ['successor', 'stored'],
    ] as const) {
      await store.client.auth.changePassword('drafter', PASSWORD);
      await page.getByLabel('User', { exact: true }).fill(user);
      await page.getByLabel('Password').fill(PASSWORD);
      await page.keyboard.press('Enter');
      assert.equal(await editor(page).inputValue(), expected);
    }
    assert.ok(await button(page, 'Save…').isDisabled());
  },
  ['secure'],
);

browserTest(
  'a search finds a full name, and follows every write',
  async ({ store, open }) => {
    await fill(store, { 'found/app': 'one', 'found/apple': 'two', 'found/other': '' });
    const page = await open('keys?prefix=found/&search=found/app&key=found/app');
    await page.getByText('2 hits in 3 keys').waitFor();
    await save(page, 'edited');
    await button(page, 'Save').click();
    await row(page, 'edited').waitFor();
    await store.kv.delete('found/apple');
    await page.getByText('1 hit in 2 keys').waitFor();
    await screenshot(page, 'keys-toast');
  },
  ['plain'],
);

browserTest(
  'a conflict shows each change in a long value, and a cut difference opens',
  async ({ store, open }) => {
    const middle = 'x'.repeat(600);
    await store.kv.put('long/a', `host=a;${middle};pw=old`);
    const page = await open('keys?prefix=long/&key=long/a');
    await editor(page).fill(`${'mine '.repeat(100)}HIDDEN ${'mine '.repeat(100)}`);
    await store.kv.put('long/a', `host=b;${middle};pw=new`);
    await page.getByText('while you were editing').waitFor();
    await button(page, 'Save…').click();
    const [theirs, yours] = [page.getByRole('region', { name: 'Theirs' }), page.getByRole('region', { name: 'Yours' })];
    assert.deepEqual(await theirs.locator('.added mark').allInnerTexts(), ['b', 'new']);
    await yours.getByText('Some changes are not shown.').waitFor();
    await checkAccessibility(page);
    await screenshot(page, 'keys-long-conflict');
    await button(yours, 'Show more').click();
    await yours.getByText('HIDDEN').waitFor();
  },
  ['plain'],
);

browserTest(
  'History names a mixed transaction as a change, and shows its author at every width',
  async ({ store, open }) => {
    await store.kv.put('mixed/z', '');
    await store.transact((tx) => {
      for (const name of 'abcdef') tx.put(`mixed/${name}`, '');
      tx.delete('mixed/z');
    });
    const page = await open('history?prefix=mixed/', { width: 1280 });
    await screenshot(page, 'history-list');
    await row(page, '+6').getByText('1 deleted').waitFor();
    await row(page, '+6').getByText('Changed').click();
    await page.getByRole('region', { name: 'Details' }).getByText('root').waitFor();
    assert.match(await row(page, '+6').innerText(), /root\s+(?:now|.*ago)/);
    await screenshot(page, 'history-author');

    await palette(page, '@1');
    await page.waitForURL(/keys\?prefix=mixed\/&revision=1$/);
    await palette(page, 'mixed/');
    await page.waitForURL(/keys\?prefix=mixed\/$/);
  },
  ['secure'],
);

browserTest(
  'a key with a very long name opens, and shows the text between control characters',
  async ({ store, open }) => {
    await store.kv.put(`named/${'k'.repeat(250_000)}`, 'k8s\0\n\x0c\n\x02v1\x12\x06Secret\x01héllo');
    const page = await open('keys?prefix=named/');
    await row(page, 'kkk').click();
    assert.equal(await page.getByLabel('Printable characters').inputValue(), 'Secret\nhéllo');
    await store.kv.deleteRange({ prefix: 'named/' });
  },
  ['plain'],
);
