/** Tests the pages Overview, Members and Watchers. */
import assert from 'node:assert/strict';
import { waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { goTo, loseNextResponse, press, sees } from './actions.js';
import { browserTest, checkAccessibility, type Page, screenshot } from './harness.js';

function rowOf(page: Page, name: string): ReturnType<Page['getByRole']> {
  return page.getByRole('table', { name: 'Members' }).getByRole('row').filter({ hasText: name });
}

/** Opens a member's panel, presses one of its buttons, and returns the dialog. */
async function begin(page: Page, name: string, button: string): Promise<ReturnType<Page['getByRole']>> {
  await rowOf(page, name).getByRole('cell').first().click();
  await page.getByLabel('Details').getByRole('button', { name: button, exact: true }).click();
  return page.getByRole('dialog');
}

browserTest('the overview shows the new leader after the old one is killed', async ({ site, store, open }) => {
  const leader = await site.leader();
  const member = site.cluster.members.find((one) => one !== leader) ?? leader;
  const page = await open('overview', { member });
  await page.getByText(/^Healthy\. node\d has led for .*, and the cluster tolerates one failure\.$/).waitFor();
  await page.locator('.cluster-chart canvas').first().waitFor();
  await waitUntil(async () => {
    await store.kv.put('overview/load', '');
    return /\d\sm?s/.test(
      await page.getByRole('figure').filter({ hasText: 'Write latency' }).locator('.values').innerText(),
    );
  }, 'a latency is shown');

  await leader.kill();
  await page
    .getByText(
      new RegExp(
        `^Needs attention\\. (?!${leader.name})node\\d has led for .*, but the cluster tolerates no further failure`,
      ),
    )
    .waitFor();
  await page.getByText(`${leader.name} cannot be reached from ${member.name}`).waitFor();
  await page.setViewportSize({ width: 1280, height: 800 });
  const state = rowOf(page, leader.name).getByRole('cell', { name: /^Unreachable for/ });
  assert.ok(await state.evaluate((cell) => cell.scrollWidth <= cell.clientWidth));
  await screenshot(page, 'unreachable');
  await page
    .getByRole('img', { name: new RegExp(`${leader.name} led for .*, until`) })
    .first()
    .waitFor();
  await checkAccessibility(page);

  await site.mend();
  await page.getByText(/^Healthy\. node/).waitFor();
});

browserTest('the members page warns that writes will pause, then transfers leadership', async ({ site, open }) => {
  const target = (await site.leader()).name === 'node2' ? 'node3' : 'node2';
  const page = await open('members');
  const dialog = await begin(page, target, 'Make leader');
  await dialog.getByText(/holds new writes back/).waitFor();
  await checkAccessibility(page);
  // On a busy machine the target may miss its election timeout. The dialog then stays open with the error.
  await waitUntil(async () => {
    if (await dialog.isVisible()) {
      await dialog.getByRole('button', { name: `Make ${target} the leader` }).click({ timeout: 2000 });
    }
    return await rowOf(page, target).getByText('Leader', { exact: true }).isVisible();
  }, `${target} leads`);
});

// Only the plain mode can give the learner a name with HTML, so every run has both modes.
for (const only of ['plain', 'secure'] as const) {
  browserTest(
    'the members page can remove a learner after a failed promotion',
    async ({ site, store, open, mode, t }) => {
      const { cluster } = store.client;
      const peerAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
      const html = '<img src=x onerror=alert(1)><b>bold</b>';
      t.after(async () => {
        for (const { id, isLearner } of (await cluster.members()).members) if (isLearner) await cluster.remove(id);
      });
      await waitUntil(async () => {
        if (mode === 'secure') {
          await cluster.add([`https://${peerAddress}`], { isLearner: true }).catch(() => undefined);
        } else {
          await site.cluster
            .member('node1')
            .call({ method: 'POST', path: '/cluster/members', body: { name: html, peerAddress } });
        }
        return (await cluster.members()).members.length === 4;
      }, 'the learner is added');
      const page = await open('overview');
      await page.getByText(`${mode === 'plain' ? html : ''} cannot be reached from node1`).waitFor();
      await rowOf(page, 'Unreachable').click();
      await page.getByLabel('Details').getByRole('button', { name: 'Promote', exact: true }).click();
      await page
        .getByRole('dialog')
        .getByRole('button', { name: /^Promote / })
        .click();
      await page
        .getByRole('dialog')
        .getByRole('alert')
        .getByText(/caught up|in sync|behind/)
        .waitFor();
      if (mode === 'plain') await page.getByRole('alert').getByText(html).waitFor();
      await page.getByRole('button', { name: 'Cancel' }).click();
      await page.getByRole('button', { name: 'Remove', exact: true }).click();
      await page.getByRole('dialog').getByText('This member is a learner, so the quorum will not change.').waitFor();
      assert.equal(await page.locator('main img, main b').count(), 0);
      await page
        .getByRole('dialog')
        .getByRole('button', { name: /^Remove / })
        .click();
      await rowOf(page, 'Unreachable').waitFor({ state: 'detached' });
      assert.equal((await cluster.members()).members.length, 3);
      await goTo(page, 'overview');
      if (mode === 'plain') await page.getByRole('listitem').getByText(`${html} was removed`).waitFor();
    },
    [only],
  );
}

browserTest(
  'a change of members that is repeated after a lost response changes nothing more',
  async ({ site, store, open }) => {
    const { cluster } = store.client;
    const target = (await site.leader()).name === 'node2' ? 'node3' : 'node2';
    const page = await open('members');
    await begin(page, target, 'Make leader');
    await loseNextResponse(page, 'members/transfer-leadership');
    await press(page, `Make ${target} the leader`);
    await sees(page, 'The member did not respond.');
    const { term } = (await site.cluster.member(target).status()) ?? assert.fail();
    await press(page, `Make ${target} the leader`);
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.equal((await site.cluster.member(target).status())?.term, term);

    const peerUrls = [`http://127.0.0.1:${(await freePorts(1))[0]}`];
    const addLearner = (): Promise<unknown> => waitUntil(() => cluster.add(peerUrls, { isLearner: true }), 'a learner');
    await addLearner();
    await begin(page, 'Unreachable', 'Remove');
    await loseNextResponse(page, 'members/remove');
    const sent = page.waitForRequest('**/members/remove');
    await press(page, /^Remove \w+/);
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await addLearner();
    assert.equal((await page.request.fetch(await sent)).status(), 404);
    await cluster.remove(((await cluster.members()).members.find(({ isLearner }) => isLearner) ?? assert.fail()).id);
  },
  ['plain'],
);

browserTest('the watchers page lists a stalled watcher first', async ({ site, store, open, mode, t }) => {
  const client = await site.connect();
  t.after(async () => {
    await client.close({ timeoutMs: 0 });
    await store.kv.delete('stuck/<b>a</b>');
  });
  const { revision } = await store.kv.put('stuck/<b>a</b>', '');
  await client.watch({ prefix: 'stuck/<b>', startRevision: revision })[Symbol.asyncIterator]().next();
  const page = await open('watchers');
  const first = page.getByRole('table', { name: 'Watchers' }).getByRole('row').nth(1);
  await page.getByRole('cell', { name: 'stuck/<b>' }).waitFor();
  let written = 0;
  await waitUntil(async () => {
    // Large values fill the buffers on the way to the client. Small ones then raise the revision.
    written += 1;
    await store.kv.put('stuck/<b>a</b>', written <= 40 ? 'v'.repeat(512 * 1024) : '');
    return /stuck\/<b>.*Not reading\s+[1-9]/s.test(await first.innerText());
  }, 'the watcher is behind');
  if (mode === 'secure') await first.getByText('root').waitFor();
  else await checkAccessibility(page);
});

browserTest('the web UI rejects all membership changes in read-only mode', async ({ site, open }) => {
  const page = await open('members', { readOnly: true });
  await rowOf(page, 'node2').click();
  await page.getByRole('button', { name: 'Remove', exact: true, disabled: true }).waitFor();
  const id = new URLSearchParams(page.url().split('?')[1]).get('member');
  for (const name of ['members/transfer-leadership', 'members/promote', 'members/remove']) {
    const { status, body } = await site.call(name, { id }, { member: site.cluster.member('node3') });
    assert.deepEqual([status, (body as { error: { code: string } }).error.code], [403, 'read-only']);
  }
});

browserTest('the web UI shows recovery advice when the cluster has no quorum', async ({ site, open, mode }) => {
  if (mode === 'secure') await site.token('root');
  await Promise.all(['node2', 'node3'].map((name) => site.cluster.member(name).kill()));
  const page = await open('overview');
  await page.getByText(/^No quorum\. Only 1 of 3 voters can be reached from node1/).waitFor();
  await page.getByText(/lost for good, keep node1/).waitFor();
  if (mode === 'secure') await page.getByText('Only users with the root role can log in right now').waitFor();
  await site.mend();
});

browserTest(
  'the web UI shows consistency check results, and requires a permission to view slow requests',
  async ({ site, open }) => {
    const page = await open('backups');
    await page.getByText('Continuous backup is off').waitFor();
    await page.getByRole('link', { name: 'Checks' }).click();
    const equal = page.getByRole('table', { name: 'Checks of each member' }).getByText('Equal', { exact: true });
    // A member that an earlier test has restarted may miss a check.
    await waitUntil(async () => (await site.check()) === 'equal', 'a check finds the members equal');
    await equal.nth(2).waitFor();

    await site.addUser('no-monitor');
    const denied = await open('slow-requests', { user: 'no-monitor' });
    await denied.getByText('Viewing this list requires the monitor permission').waitFor();
    await page.getByRole('link', { name: 'Slow requests' }).click();
    await page.getByText(/^Each member remembers its latest|^No request has been slow/).waitFor();
  },
  ['secure'],
);
