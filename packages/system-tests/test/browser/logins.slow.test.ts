/** Tests what an open tab does when its login or its permissions change. */
import assert from 'node:assert/strict';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { press, sees } from './actions.js';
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
