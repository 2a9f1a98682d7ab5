/**
 * Follows the cluster's part of docs/start.md, and compares the output with the page. guide.slow.test.ts checks the
 * page's programs.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { ExampleCluster, Page, WITH_SHELL } from '../common/example-cluster.js';
import { ROOT } from '../deploy/tools.js';

/** Returns the headings of a status, and its members' roles in any order. */
function rolesIn(status: string): readonly string[] {
  const roles = [...status.matchAll(/^ *\w+ +node\d +\S+ +(\w+)/gm)].map(([, role = '']) => role);
  return [/ID .*LAG/.exec(status)?.[0].replaceAll(/ +/g, ' ') ?? '', ...roles.toSorted()];
}

test('Getting started kills the leader, and brings it back', WITH_SHELL, async (t) => {
  const page = new Page('../start');
  const text = readFileSync(path.join(ROOT, 'docs', 'start.md'), 'utf8');
  const [whole, afterKill] = [...text.matchAll(/```text\n([^`]+)```/g)].map(([, output = '']) => rolesIn(output));
  const cluster = await ExampleCluster.empty(t);
  const untilStatus = (roles: readonly string[] | undefined) =>
    cluster.until(`the status has ${roles?.join()}`, async () => {
      return rolesIn(await cluster.run('quorate status', { mayFail: true })).join() === roles?.join();
    });

  // The shell has loaded `example` already, with its own ports.
  await cluster.paste(page.commands('Start three members').replace(/^\. .*/, ''));
  await untilStatus(whole);
  await cluster.run('quorate put colour blue');

  await cluster.run(page.commands('Kill the leader', 2));
  await untilStatus(afterKill);
  assert.equal(await cluster.run('quorate get colour'), 'blue\n');

  await cluster.paste(page.commands('Kill the leader', 3));
  await untilStatus(whole);
  await cluster.paste(page.commands('Kill the leader', 4));
  assert.equal(await cluster.run('jobs -pr'), '');
});
