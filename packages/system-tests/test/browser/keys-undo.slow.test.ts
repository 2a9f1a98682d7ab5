/** Tests in a browser that Delete, Undo and Put back keep their promises, also if a response or the leader is lost. */
import assert from 'node:assert/strict';
import { waitUntil } from '@quorate/testkit';
import { browserTest, checkAccessibility, doubleClick, type Page, screenshot, tabTest } from './harness.js';
import { button, fill, holds, loseResponse, row, save } from './keys-support.js';
import { Site } from './site.js';

function keysOf(prefix: string, count: number, value: string): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, value]));
}

/** Repeats the action of the open dialog until it succeeds. */
async function insist(page: Page): Promise<void> {
  const action = page.locator('dialog [type=submit]:not([aria-disabled])');
  await waitUntil(async () => {
    await action.evaluateAll((found) => (found[0] as { click(): void } | undefined)?.click());
    return (await page.getByRole('dialog').count()) === 0;
  }, 'the action succeeds');
}

browserTest(
  'Put back names the keys that have changed since its preview, and another click overwrites none',
  async ({ store, open }) => {
    await fill(store, keysOf('refused/', 32, 'good'));
    const { revision } = await store.kv.put('refused/right', 'good');
    await fill(store, keysOf('refused/', 32, 'bad'));
    const page = await open(`keys?prefix=refused/&revision=${revision}`);
    await button(page, 'Put back…').click();
    await button(page, 'Put back 32 keys').waitFor();

    await fill(store, { 'refused/7': 'hotfix', 'refused/new': 'x' });
    await store.kv.delete('refused/right');
    await page.evaluate(`dispatchEvent(new Event('online'))`);
    await button(page, 'Put back 32 keys').click();
    await page.getByText('refused/7, refused/new, and refused/right have changed since the preview.').waitFor();
    await checkAccessibility(page);
    await screenshot(page, 'history-refused');
    await button(page, 'Put back 32 keys').press('Enter');
    assert.ok(await button(page, 'Put back 32 keys').isDisabled());
    await holds(store, 'refused/0', 'bad');

    await page.getByLabel('Keep the newer changes').check();
    await page.getByText('This changes 31 keys.').waitFor();
    assert.equal(await page.getByRole('dialog').getByText('refused/7', { exact: true }).count(), 0);
    await store.kv.put('refused/unseen', 'x');
    await button(page, 'Put back the other keys').click();
    await page.getByText('Put back 31 keys. refused/7, refused/new, refused/right, and refused/unseen have').waitFor();
    await holds(store, 'refused/7', 'hotfix');
  },
  ['plain'],
);

browserTest(
  'Undo of a folder brings back all that it can, names the rest, and survives a lost response',
  async ({ store, open }) => {
    await fill(store, keysOf('undone/', 2500, 'old'));
    await store.kv.put('undone/session', 'old', { ttlMs: 600_000 });
    const page = await open('keys?prefix=undone/');
    await button(page, 'Delete this folder').click();
    await page.getByText('Undo will not bring back 1 key.').waitFor();
    await screenshot(page, 'keys-delete');
    await doubleClick(button(page, 'Delete 2,501 keys'));
    await button(page, 'Undo').waitFor();

    await store.kv.put('undone/2000', 'newer');
    await loseResponse(page, 'keys/restore');
    await button(page, 'Undo').click();
    await page.getByText('did not respond').waitFor();
    await button(page, 'Undo').press('Enter');
    await page.getByText('Restored 2,499 keys. undone/2000 has changed since').waitFor();
    await page.getByText('2,500 keys').waitFor();
    await screenshot(page, 'keys-undone');
    await holds(store, 'undone/2000', 'newer');
    assert.equal((await store.kv.get('undone/0'))?.version, 1);
  },
  ['plain'],
);

browserTest(
  'a deletion whose response was lost is not repeated, and History undoes it around a newer key',
  async ({ store, open }) => {
    await fill(store, keysOf('again/', 3, 'old'));
    const page = await open('keys?prefix=again/');
    await button(page, 'Delete this folder').click();
    await loseResponse(page, 'keys/delete-prefix');
    const sent = page.waitForRequest('**/keys/delete-prefix');
    await button(page, 'Delete 3 keys').click();
    await page.getByText('did not respond').waitFor();
    await store.kv.put('again/1', 'newer');
    const request = await sent;
    const repeated = await page.request.fetch(request);
    assert.equal(repeated.status(), 409);

    await button(page, 'History of this folder').click();
    await row(page, 'Deleted').click();
    await button(page, 'Undo this change…').click();
    await page.getByText('again/1 has changed since, and stays as it is.').waitFor();
    await loseResponse(page, 'keys/restore');
    await button(page, 'Put back 2 keys').press('Enter');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    await insist(page);
    await page.getByText('Put back 2 keys. again/1 has changed since').waitFor();
    await holds(store, 'again/1', 'newer');
    assert.equal((await store.kv.get('again/2'))?.version, 1);
  },
  ['plain'],
);

tabTest('a deletion that the history cannot hold is called final, and offers no Undo', async ({ t, openUrl }) => {
  const site = await Site.start('plain', { QUORATE_HISTORY_MAX_BYTES: String(2 ** 20) });
  t.after(() => site.stop());
  await fill(site.store, keysOf('docs/', 300, 'x'.repeat(4000)));
  const page = await openUrl(`${site.origin()}/ui/#/keys?prefix=docs/`);
  await button(page, 'Delete this folder').click();
  await page.getByText('Treat this deletion as final.').waitFor();
  await screenshot(page, 'keys-final');
  await button(page, 'Delete 300 keys').click();
  await page.getByText('Deleted 300 keys.').waitFor();
  assert.equal(await button(page, 'Undo').count(), 0);
});

browserTest(
  'Save and Put back write each key once if the leader dies meanwhile',
  async ({ site, store, open }) => {
    /** Opens a view at a follower, whose leader dies with the call in its socket, or after it has made the call. */
    const openBeforeCrash = async (view: string, call: string, isApplied: boolean): Promise<Page> => {
      await site.mend();
      const leader = await site.leader();
      const page = await open(view, { member: site.cluster.member(leader.name === 'node1' ? 'node2' : 'node1') });
      await page.route(
        `**/api/1/${call}`,
        async (route) => {
          if (!isApplied) leader.pause();
          const response = route.fetch();
          await (isApplied ? response : page.waitForTimeout(100));
          await leader.kill();
          await route.fulfill({ response: await response });
        },
        { times: 1 },
      );
      return page;
    };

    await store.kv.put('crash/a', 'one');
    const editing = await openBeforeCrash('keys?key=crash/a', 'keys/put', false);
    await save(editing, 'two');
    await button(editing, 'Save').waitFor();
    await insist(editing);
    const saved = await store.kv.get('crash/a');
    assert.deepEqual([String(saved?.value), saved?.version], ['two', 2]);

    // Each of these keys takes a step of its own, so the leader dies between two steps.
    const [good, bad] = ['g'.repeat(600_000), 'b'];
    await fill(store, keysOf('crash/steps/', 3, good));
    const { revision } = await store.kv.put('crash/mark', '');
    await fill(store, keysOf('crash/steps/', 3, bad));
    const restoring = await openBeforeCrash(`keys?prefix=crash/steps/&revision=${revision}`, 'keys/restore', true);
    await button(restoring, 'Put back…').click();
    await button(restoring, 'Put back 3 keys').waitFor();
    await insist(restoring);
    for (const key of Object.keys(keysOf('crash/steps/', 3, ''))) {
      const found = await store.kv.get(key);
      assert.deepEqual([String(found?.value) === good, found?.version], [true, 3]);
    }
  },
  ['plain'],
);
