/** Follows docs/operating/users.md on the example cluster, which starts without users. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ExampleCluster, Page, WITH_SHELL } from '../common/example-cluster.js';

it("the manual's commands enable authentication, and add a user for one prefix", WITH_SHELL, async (t) => {
  const cluster = await ExampleCluster.empty(t);
  for (const step of [1, 2]) await cluster.paste(new Page('deploying').commands('The example cluster', step));
  await cluster.untilWhole();
  const page = new Page('users');

  await cluster.paste(page.commands('Enable authentication'));
  assert.notEqual((await cluster.ask(1, 'put', 'jobs/1', 'queued')).code, 0);

  await cluster.paste(page.commands('Add a user'));
  const asAnna = ['--user', 'anna:another password'];
  assert.equal((await cluster.ask(2, 'get', 'jobs/7', ...asAnna)).out.trim(), 'queued');
  assert.match((await cluster.ask(2, 'put', 'other', 'x', ...asAnna)).err, /permission denied/);
});
