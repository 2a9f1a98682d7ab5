/**
 * Tests the command `example` in the manual's blocks: the cluster's part of docs/start.md, whose output must be that of
 * the page, and a restore. guide.slow.test.ts checks the programs of Getting started.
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

test('the restore moves no directory of a member that `example` has not started', WITH_SHELL, async (t) => {
  const page = new Page('restoring');
  const cluster = await ExampleCluster.empty(t);
  await cluster.run('mkdir node1');
  assert.match(await cluster.run(page.commands('Before any restore', 1), { mayFail: true }), /node1 may still run/);
  for (const shell of ['', 'unset -f example']) {
    const output = await cluster.run(`${shell}\n${page.commands('Before any restore', 2)}`, { mayFail: true });
    assert.match(output, /node1 may still run/);
    await cluster.run('test -d node1');
  }
});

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
