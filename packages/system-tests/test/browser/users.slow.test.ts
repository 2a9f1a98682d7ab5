/** Tests the page of users and roles in a browser. */
import assert from 'node:assert/strict';
import { browserTest, checkAccessibility } from './harness.js';

browserTest(
  'the users page explains how to enable authentication if authentication is off',
  async ({ open }) => {
    const page = await open('users');
    await page.getByText('Authentication is disabled').waitFor();
    await page.getByText('quorate auth enable').waitFor();
  },
  ['plain'],
);

browserTest(
  'the users page shows other users and their permissions only to root',
  async ({ site, open }) => {
    const name = '<b>asked</b>';
    await site.addUser(name, { 'asked/': 'read' });
    const page = await open('users?filter=asked');
    await page.getByRole('cell', { name: 'Read prefix asked/' }).click();
    await page.getByLabel('Key', { exact: true }).fill('asked/1');
    await page.getByText(`The role ${name} allows it.`).waitFor();
    await checkAccessibility(page);
    await page.getByLabel('Action', { exact: true }).selectOption('Write a key');
    await page.getByText('The user’s roles do not allow this action.').waitFor();
    assert.equal(await page.locator('.page b').count(), 0);

    const own = await open('users', { user: name });
    await own.getByText('you can see only your own user').waitFor();
    assert.deepEqual(await own.locator('tbody td:first-child').allInnerTexts(), [name]);
  },
  ['secure'],
);
