/** Tests what an open tab does when its login or its permissions change. */
import assert from 'node:assert/strict';
import { TestCa } from '@quorate/testkit';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { goTo, press, sees } from './actions.js';
import { browserTest, PASSWORD, screenshot, tabTest } from './harness.js';

const SECURE = ['secure'] as const;

browserTest(
  'a logout also ends the login of a second tab at another member',
  async ({ site, open }) => {
    await site.addUser('two-tabs');
    const first = await open('overview', { user: 'two-tabs' });
    const second = await open('overview', { user: 'two-tabs', member: site.cluster.member('node2') });
    await sees(second, /^Healthy/);
    await press(first, 'Log out');
    for (const page of [first, second]) await page.getByRole('heading', { name: 'Log in' }).waitFor();
    assert.doesNotMatch(await second.evaluate<string>('JSON.stringify(sessionStorage)'), /token/);
  },
  SECURE,
);

browserTest(
  'an open page follows a change of its permissions',
  async ({ site, store, open }) => {
    await site.addUser('changing', { 'changing/': 'read' });
    await store.kv.put('changing/a', 'a secret value');
    const page = await open('keys?prefix=changing/', { user: 'changing' });
    await sees(page, 'a secret value');
    await sees(page, /^Healthy/);
    await store.client.auth.revokePermission('changing', { prefix: 'changing/' });
    await sees(page, 'Your permissions have changed.');
    await page.getByText('a secret value').waitFor({ state: 'detached' });

    const members = await open('members', { user: 'changing' });
    await members.getByRole('button', { name: 'Make leader', disabled: true }).first().waitFor();
    await store.client.auth.grantRole('changing', 'root');
    await members.getByRole('button', { name: 'Make leader', disabled: false }).first().waitFor();
  },
  SECURE,
);

browserTest(
  'the login form says who can log in without a leader',
  async ({ site, open }) => {
    await site.addUser('stranded');
    const page = await open('overview', { user: null });
    const watching = await open('overview');
    await Promise.all(['node2', 'node3'].map((name) => site.cluster.member(name).kill()));
    await sees(watching, /^No quorum\./);
    for (const [user, password] of [
      ['stranded', PASSWORD],
      ['root', 'wrong'],
    ] as const) {
      await page.getByLabel('User', { exact: true }).fill(user);
      await page.getByLabel('Password').fill(password);
      const refused = page.waitForResponse('**/login');
      await press(page, 'Log in');
      await refused;
      await sees(page, 'only a user with the role root and the right password can log in');
    }
    await screenshot(page, 'login-no-leader');
    await site.mend();
  },
  SECURE,
);

tabTest('the login form goes away when authentication is disabled', async ({ t, openUrl }) => {
  const { store, address } = await runPage(t, { users: {} });
  const page = await openUrl(`http://${address}/ui/`);
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
  await store.auth.disable();
  await sees(page, /^Healthy\./);
});

browserTest(
  "nobody can revoke a logout's lease, even after its key is deleted",
  async ({ site, store, open }) => {
    await site.addUser('leaving');
    const before = new Set(await store.leases.list());
    assert.equal((await site.call('logout', {}, { user: 'leaving' })).status, 200);
    const leases = (await store.leases.list()).filter((lease) => !before.has(lease));
    assert.equal(leases.length, 2);

    for (const _ of ['with its key', 'without it']) {
      for (const lease of leases) {
        await assert.rejects(store.leases.revoke(lease), /records a logout/);
        const page = await open(`leases?id=${lease.toString(16)}`);
        await page.getByLabel('Details').getByText('Logout', { exact: true }).waitFor();
        await page.getByRole('button', { name: 'Revoke', disabled: true }).waitFor();
        const { body } = await site.call('lease/revoke', { id: lease.toString(16), digest: '' });
        assert.match(JSON.stringify(body), /records a logout/);
      }
      await store.kv.deleteRange({ prefix: 'quorate/logouts/' });
    }
    assert.equal((await site.call('queues', {}, { user: 'leaving' })).status, 401);
  },
  SECURE,
);

browserTest(
  'a user is offered only the changes below its writable prefix',
  async ({ site, store, open }) => {
    await site.addUser('half', { 'own/': 'readwrite', 'seen/': 'read' });
    for (const prefix of ['own', 'seen', 'hidden']) {
      const queue = store.queue(`${prefix}/q`);
      await queue.add(0, { id: 'job', parts: [await store.queue('hidden/parts').prepare(0)] });
      await queue.repeat('r', { pattern: '@yearly', value: 0 });
      await store.kv.put(`${prefix}/key`, 'value');
    }

    const page = await open('queues', { user: 'half' });
    await sees(page, 'seen/q');
    assert.doesNotMatch(await page.innerText('main'), /hidden/);
    for (const [prefix, disabled] of [
      ['own', false],
      ['seen', true],
    ] as const) {
      const views = {
        [`keys?prefix=${prefix}/&key=${prefix}/key`]: ['New key', 'Delete this key', 'Delete this folder'],
        [`queues?name=${prefix}/q&job=job`]: ['Pause', 'Add job', 'Remove'],
        [`queues?name=${prefix}/q&repeat=r`]: ['Run now'],
      };
      for (const [view, names] of Object.entries(views)) {
        await goTo(page, view);
        for (const name of names) await page.getByRole('button', { name, exact: true, disabled }).waitFor();
      }
    }
    for (const _ of [1, 2]) await page.getByRole('button', { name: 'Run now' }).press('Enter');
    assert.deepEqual(await page.locator('.toast').allInnerTexts(), [
      'You have no permission to write keys below seen/q/.',
    ]);

    await goTo(page, 'queues?name=own/q&job=job');
    await sees(page, '1 pending');
    assert.doesNotMatch(await page.getByRole('table', { name: 'Parts' }).innerText(), /worker/);
    for (const [name, id] of [
      ['job/parts', 'job'],
      ['repeat', 'r'],
      ['repeats', undefined],
    ]) {
      assert.equal((await site.call(name!, { queue: 'hidden/q', id }, { user: 'half' })).status, 403, name);
    }
    for (const [name, request] of [
      ['repeat/run', { once: 'a' }],
      ['repeat/change', { change: 'pause' }],
    ] as const) {
      assert.equal((await site.call(name, { queue: 'seen/q', id: 'r', ...request }, { user: 'half' })).status, 403);
    }
  },
  SECURE,
);

browserTest(
  'what is typed into New key outlasts the end of a login',
  async ({ site, open }) => {
    await site.addUser('typing', { 'typed/': 'readwrite' });
    const page = await open('keys?prefix=typed/', { user: 'typing' });
    await press(page, 'New key');
    await page.getByRole('textbox', { name: 'Value', exact: true }).fill('a long text');
    await site.call('logout', {}, { user: 'typing' });
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    await page.getByLabel('User').fill('typing');
    await page.getByLabel('Password').fill(PASSWORD);
    await press(page, 'Log in');
    await press(page, 'Create key');
    await sees(page, 'Created typed/');
    assert.equal((await site.store.kv.get('typed/'))?.value.toString(), 'a long text');
  },
  SECURE,
);

tabTest("a browser's certificate logs its user in", async ({ t, openUrl }) => {
  const ca = new TestCa(t);
  const [server, certificate] = [ca.issue('member', 'server'), ca.issue('anna', 'client')];
  const env = {
    QUORATE_TLS_CERT_FILE: server.certFile,
    QUORATE_TLS_KEY_FILE: server.keyFile,
    QUORATE_TLS_CA_FILE: ca.caFile,
    QUORATE_TLS_CLIENT_CERT_AUTH: 'true',
  };
  const { address, store } = await runPage(t, { env, users: { anna: { 'anna/': 'readwrite' } } });
  for (const name of ['anna/mail', 'bob/mail']) await store.queue(name).add('job');
  const page = await openUrl(`https://${address}/ui/#/queues`, { certificate });
  await page.getByText('anna/mail').click();
  await press(page, 'Pause');
  await sees(page, 'Queue paused.');
  assert.equal((await store.queue('anna/mail').counts()).paused, true);
  assert.equal(await page.getByRole('button', { name: 'Log out' }).count(), 0);
});
