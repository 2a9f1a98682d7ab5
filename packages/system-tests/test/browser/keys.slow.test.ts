/** Keys and History in a browser. */
import assert from 'node:assert/strict';
import { browserTest, checkAccessibility, screenshot } from './harness.js';
import { button, editor, fill, holds, row, save } from './keys-support.js';

function json(port: number): string {
  return `{"id":12345678901234567890,"rate":1.50,"port":${port}}`;
}

browserTest('the folder and search views list keys, update live, and escape HTML', async ({ store, open }) => {
  const html = '<img src=x onerror=alert(1)><script>alert(2)</script>';
  await fill(store, {
    'list/eu/berlin': '{"open":true}',
    'list/eu/paris': 'closed',
    'list/motd': 'Hello',
    'list/old': '',
    'list/<b onclick=alert(3)>': html,
  });
  const page = await open('keys?prefix=list/');
  await row(page, 'eu/').filter({ hasText: '2 keys' }).filter({ hasText: /46\sB/ }).waitFor();
  await fill(store, { 'list/motd': 'Goodbye', 'list/added': 'x' });
  await store.kv.delete('list/old');
  await row(page, 'Goodbye').waitFor();
  await row(page, 'old').filter({ hasText: 'deleted' }).waitFor();
  assert.equal(await row(page, 'added').count(), 0);
  await screenshot(page, 'keys-live');
  await button(page, '1 new').click();
  await row(page, 'added').waitFor();
  await page.getByRole('searchbox').fill('ALERT(2');
  await page.getByText('1 hit in 5 keys').waitFor();
  await row(page, '<b onclick=alert(3)>').click();
  assert.equal(await editor(page).inputValue(), html);
  assert.equal(await page.locator('main :is(img, script, b)').count(), 0);
  await checkAccessibility(page);
  await screenshot(page, 'keys-search');
  await button(page, 'History of this key').click();
  await row(page, 'Created').click();
  await page.getByRole('list', { name: 'Differences' }).getByText(html).waitFor();
  assert.equal(await page.locator('main :is(img, script, b)').count(), 0);
});

browserTest('the editor shows a three-way comparison when edits from two tabs conflict', async ({ store, open }) => {
  await store.kv.put('edit/app', json(1), { ttlMs: 3_600_000 });
  const [first, second] = [await open('keys?prefix=edit/&key=edit/app'), await open('keys?prefix=edit/&key=edit/app')];
  const shown = await editor(second).inputValue();
  assert.equal(shown, '{\n  "id": 12345678901234567890,\n  "rate": 1.50,\n  "port": 1\n}');
  await editor(second).fill('{');
  await second.getByText(/^Invalid JSON/).waitFor();
  await save(second, shown.replace('"port": 1', '"port": 3'));
  await save(first, shown.replace('"port": 1', '"port": 2'));
  await button(first, 'Save').click();
  await holds(store, 'edit/app', json(2));
  await button(second, 'Save').click();
  for (const [at, name] of ['Before', 'Theirs', 'Yours'].entries()) {
    await second
      .getByRole('region', { name })
      .getByText(`"port": ${at + 1}`)
      .waitFor();
  }
  await screenshot(second, 'keys-conflict');
  await button(second, 'Replace theirs with yours').click();
  await holds(store, 'edit/app', json(3));
  assert.notEqual((await store.kv.get('edit/app'))?.lease, 0n);
  await button(second, 'Undo').click();
  await holds(store, 'edit/app', json(2));
  await screenshot(second, 'keys-panel');
});

browserTest('a deleted prefix can be viewed at a past revision and restored', async ({ store, site, open, mode }) => {
  await fill(store, { 'back/a': 'one', 'back/deep/b': 'two' });
  const page = await open('keys?prefix=back/');
  await row(page, 'deep/').waitFor();
  await button(page, 'Delete this folder').click();
  await button(page, 'Delete 2 keys').click();
  await page.getByText('No key begins with this prefix').waitFor();
  await button(page, 'Go back in time').click();
  await page.getByText(/^No key was here at revision/).waitFor();
  // Other tests leave leases behind, whose ends are revisions too.
  const { body } = await site.call('keys/changes', { prefix: 'back/' });
  await page.getByRole('slider').fill(String((body as { changes: [{ revision: number }] }).changes[0].revision - 1));
  await row(page, 'deep/').filter({ hasText: '1 key' }).waitFor();
  await screenshot(page, 'keys-past');
  await button(page, 'Compare with now').click();
  await page.getByRole('list', { name: 'Differences' }).getByText('two').waitFor();
  await using lock = await store.lock('back/job');
  await button(page, 'Put back…').click();
  await page.getByText('This brings back 2 keys.').waitFor();
  await page.getByText('This skips 1 key: back/job/').waitFor();
  await checkAccessibility(page);
  await screenshot(page, 'history-restore');
  await button(page, 'Put back 2 keys').click();
  await holds(store, 'back/deep/b', 'two');
  assert.ok(await store.kv.get(lock.key));
  await row(page, 'Deleted')
    .filter({ hasText: mode === 'secure' ? 'root' : 'back/a' })
    .click();
  await button(page, 'Undo this change…').waitFor();
  await screenshot(page, 'history');
});

browserTest(
  'users see only the keys their roles allow, including in counts, search and history',
  async ({ store, site, open }) => {
    await site.addUser('keys-anna', { 'teams/anna/': 'readwrite' });
    await fill(store, { 'teams/anna/plan': 'shared word', 'teams/bert/plan': 'shared word', 'teams/bert/more': '' });
    const page = await open('keys', { user: 'keys-anna' });
    await row(page, 'teams/').filter({ hasText: '1 key' }).click();
    await row(page, 'anna/').waitFor();
    assert.doesNotMatch(await page.innerText('main'), /bert/);
    await page.getByRole('searchbox').fill('shared');
    await page.getByText('1 hit in 1 key').waitFor();
    await button(page, 'History of this folder').click();
    await row(page, 'teams/anna/plan').filter({ hasText: 'root' }).waitFor();
    assert.doesNotMatch(await page.innerText('main'), /bert/);
  },
  ['secure'],
);

browserTest('keys cannot be changed through the web UI in read-only mode', async ({ store, site, open }) => {
  const { revision } = await store.kv.put('fixed/a', 'one');
  const page = await open('keys?prefix=fixed/&key=fixed/a', { readOnly: true });
  assert.equal(await editor(page).isEditable(), false);
  for (const name of ['New key', 'Delete this key', 'Delete this folder']) {
    assert.ok(await button(page, name).isDisabled(), name);
  }
  const writes = {
    'keys/put': { key: 'fixed/a', value: 'two', ifRevision: revision },
    'keys/delete': { keys: [{ key: 'fixed/a', ifRevision: revision }] },
    'keys/delete-prefix': { prefix: 'fixed/', seenRevision: revision },
    'keys/restore': { prefix: 'fixed/', revision: revision - 1, seenRevision: revision },
  };
  for (const [name, request] of Object.entries(writes)) {
    assert.equal((await site.call(name, request, { member: site.cluster.member('node3') })).status, 403, name);
  }
  await holds(store, 'fixed/a', 'one');
});

browserTest('the web UI can create and delete a binary key, and edit a 1 MB value', async ({ store, open }) => {
  const large = `${'a line of a large value\n'.repeat(43_690)}end`;
  await store.kv.put('large/text', large);
  const page = await open('keys?prefix=large/&key=large/text');
  await button(page, 'Edit the whole value').click();
  await editor(page).press('Control+End');
  await editor(page).press('!');
  await button(page, 'Save…').click();
  await page.getByRole('dialog').getByText('end!').waitFor();
  await screenshot(page, 'keys-large');
  await button(page, 'Save').click();
  await holds(store, 'large/text', `${large}!`);
  await button(page, 'Close the panel').click();
  await button(page, 'New key').click();
  await page.getByLabel('Type the name in hex').check();
  await page.getByLabel('Key', { exact: true }).fill(`${Buffer.from('large/').toString('hex')} ff`);
  await page.getByRole('radio', { name: 'Hex' }).click();
  await editor(page).fill('00 80');
  await screenshot(page, 'keys-new');
  await button(page, 'Create key').click();
  await row(page, '\\xff').waitFor();
  assert.deepEqual((await store.kv.get(Buffer.from('large/\xff', 'latin1')))?.value, Buffer.of(0, 128));
  await page.getByLabel('Select all rows').check();
  await button(page, 'Delete 2 keys').click();
  await button(page.getByRole('dialog'), 'Delete 2 keys').click();
  await holds(store, 'large/text', undefined);
});

browserTest('the text inside a binary value can be read', async ({ store, open }) => {
  await store.kv.put('envelope', Buffer.from('k8s\0\xab\x12postgres://db/shop\0', 'latin1'));
  const page = await open('keys?key=envelope');
  assert.equal(await page.getByLabel('Printable characters').inputValue(), 'postgres://db/shop');
});

browserTest(
  'restoring deleted keys can be cancelled midway or undone afterwards',
  async ({ store, open }) => {
    const large = 'x'.repeat(600_000);
    const lease = await store.leases.grant(600);
    for (const key of ['steps/a', 'steps/b']) await store.kv.put(key, large);
    const { revision } = await store.kv.put('steps/c', large, { lease: lease.id });
    for (const key of ['steps/a', 'steps/b']) await store.kv.delete(key);
    await lease.revoke();
    const view = `keys?prefix=steps/&revision=${revision}`;
    const page = await open(view);
    let meanwhile = (): Promise<unknown> => button(page, 'Cancel').click();
    await page.route('**/keys/restore', async (route) => {
      const response = await route.fetch();
      await meanwhile();
      await route.fulfill({ response });
    });
    await button(page, 'Put back…').click();
    await button(page, 'Put back 2 keys').click();
    await page.getByText('The restore stopped after restoring 1 key').waitFor();
    assert.equal(await store.kv.get('steps/b'), undefined);

    // The last step has only the key whose lease has ended.
    meanwhile = () => store.kv.put('steps/other', 'kept');
    await button(page, 'Put back…').click();
    await button(page, 'Put back 1 key').click();
    await button(page, 'Undo').click();
    await page.getByText('Undone.').waitFor();
    await holds(store, 'steps/b', undefined);
    await holds(store, 'steps/other', 'kept');
  },
  ['plain'],
);
