/**
 * Does each kind of click in the playground. A busy machine may cause elections of its own, so no step depends on who
 * leads, except that the leader of the moment is killed.
 */
import assert from 'node:assert/strict';
import { waitUntil } from '@quorate/testkit';
import type { Locator } from 'playwright-core';
import { isWhole, startPlayground } from '../playground/running.js';
import { press, sees } from './actions.js';
import { checkAccessibility, screenshot, tabTest } from './harness.js';

tabTest('the playground cluster recovers from every fault injected through the web UI', async ({ t, openUrl }) => {
  const { url, until, output } = await startPlayground(t);
  const page = await openUrl(url);
  const click = (name: string | RegExp): Promise<void> => page.getByRole('button', { name, exact: true }).click();
  const control = (name: string) => page.getByRole('region', { name: /^Controls of/ }).getByRole('button', { name });
  const told = (text: string | RegExp): Promise<void> => page.getByRole('log').getByText(text).first().waitFor();
  const choose = (name: string): Promise<void> =>
    page.getByRole('group', { name: 'Members' }).getByRole('button', { name }).click();
  const link = (to: string, state: string): Promise<void> =>
    page
      .getByRole('radiogroup', { name: `Link between node1 and ${to}` })
      .getByRole('radio', { name: state })
      .click();
  const verdict = page.getByRole('status').filter({ hasText: /linearizable/i });
  /** Repeats a click that an election may make void. */
  const clickUntil = (button: Locator, event: RegExp): Promise<unknown> =>
    waitUntil(async () => {
      if (await button.isVisible()) await button.click({ timeout: 1000 });
      await page.getByRole('log').getByText(event).first().waitFor({ timeout: 2000 });
      return true;
    });
  const recovered = async (): Promise<void> => {
    const { acknowledged } = (await until(isWhole)).clients.writes;
    await until(({ clients }) => clients.writes.acknowledged > acknowledged);
  };

  // The first experiment kills the leader.
  const experiment = page.getByRole('region', { name: 'Experiments' });
  await clickUntil(experiment.getByRole('button', { name: /^Kill node/ }), /^You killed node/);
  const next = await until((state) => state.leader !== undefined && state.members.some(({ pid }) => pid === undefined));
  const term = next.members.find(({ name }) => name === next.leader)?.term;
  await told(new RegExp(`^${next.leader} leads in term ${term}: node.* voted for it`));
  await click('Start it again');
  await recovered();

  // The keyboard is enough, and a second Enter undoes the first.
  await choose('node1');
  await page.getByRole('button', { name: 'Pause node1' }).press('Enter');
  await page.getByRole('button', { name: 'Resume node1', disabled: false }).waitFor();
  await page.keyboard.press('Enter');
  await told('You resumed node1.');

  await link('node2', 'Slow');
  await link('node3', 'Cut');
  await until(({ links }) => links.map(({ state }) => state).join() === 'slow,cut,normal');
  await checkAccessibility(page);
  await link('node3', 'Works');
  await told('You healed the link between node1 and node3.');
  await control('Isolate node1').click();
  await told(/^node1 finds no majority for its pre-vote/);
  await click('Heal everything');
  await recovered();

  await control('Wipe node1').click();
  await control('Start node1').click();
  await told('node1 returns as a learner, with a new id.');
  await told('node1 has caught up, and becomes a voter.');
  await click('Add a member');
  await told('node4 has caught up, and becomes a voter.');
  await choose('node2');
  await clickUntil(control('Remove node2'), /^node2 is no longer a member/);
  await recovered();
  assert.equal(await verdict.innerText(), 'Linearizable');
  assert.ok((await until(isWhole)).clients.verdict.operations > 0);

  await choose('node3');
  await control('Isolate node3').click();
  await page.getByRole('radio', { name: 'Serializable reads' }).click();
  await page
    .getByText(/^A read from node3 (returned \d+|found no value), although the write of \d+ had been acknowledged/)
    .first()
    .waitFor();
  assert.match(await verdict.innerText(), /^Not linearizable/);

  await control('Wipe node3').click();
  await choose('node4');
  await control('Wipe node4').click();
  await page.getByText('This cluster cannot recover: 2 of its 3 voters lost their data.').waitFor();
  await page.getByRole('radio', { name: 'Linearizable reads' }).click();
  await click('Heal everything');
  await sees(page, 'This cluster cannot be healed');
  await sees(page, 'No verdict on the loss');
  await click('Start a new cluster');
  await until(({ phase, members: [, second] }) => phase === 'running' && second?.name === 'node2');
  await recovered();
  await page.getByRole('status').getByText('Linearizable', { exact: true }).waitFor();
  assert.doesNotMatch(output(), /error/);
});

tabTest('an experiment leaves nothing behind for the next one', async ({ t, openUrl }) => {
  const { url, until } = await startPlayground(t);
  const page = await openUrl(url, { width: 1280, height: 800 });
  await press(page, 'Previous experiment');
  await press(page, /^Read serializably and isolate/);
  const verdict = page.getByRole('status').filter({ hasText: 'Not linearizable' });
  assert.ok(((await verdict.boundingBox())?.y ?? Infinity) < 700, 'the verdict is in view');
  await screenshot(page, 'playground');

  await press(page, 'Next experiment');
  await press(page, 'Heal the cluster first');
  await until((state) => isWhole(state) && state.clients.consistency === 'linearizable');
  const experiment = page.getByRole('region', { name: 'Experiments' });
  const kill = experiment.getByRole('button', { name: /^Kill node/, disabled: false });
  await kill.press('Enter');
  await sees(page, 'Start it again');
  await page.getByRole('status').getByText('Linearizable', { exact: true }).waitFor();

  await press(page, 'Start afresh');
  await page.getByRole('dialog').getByRole('button', { name: 'Start afresh' }).press('Enter');
  await kill.waitFor();
});
