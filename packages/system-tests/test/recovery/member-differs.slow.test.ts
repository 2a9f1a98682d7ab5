/** Runs the commands of docs/operating/emergencies/member-differs.md against the example cluster with TLS and users. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SHORT_LIVED_NODE } from '@quorate/testkit';
import { ExampleCluster, NAMES, Page, WITH_SHELL } from '../common/example-cluster.js';

const PROGRAM = [...SHORT_LIVED_NODE, fileURLToPath(new URL('flipping-quorate.js', import.meta.url))];
const VALUE = 'value';

test('the runbook for a diverged member can be followed using only the quorate CLI', WITH_SHELL, async (t) => {
  const cluster = await ExampleCluster.create(t, PROGRAM);
  const page = new Page('emergencies/member-differs');
  // A check that finds a difference fails, and so does `diff`.
  const alarmStep = (step: number): Promise<string> =>
    cluster.paste(page.commands('The alarm CORRUPT', step), { mayFail: [3, 4, 5].includes(step) });
  const saveAll = async (): Promise<void> => {
    assert.match(await alarmStep(1), /(?:^saved [^]*){3}^all are saved/m);
  };
  const afterRepair = (step: number): Promise<string> => cluster.paste(page.commands('After a repair', step));
  const checkSays = (at: number, text: string): Promise<unknown> =>
    cluster.until(text, async () => {
      const { out, err } = await cluster.ask(at, 'check');
      return (out + err).includes(text);
    });
  const areSound = async (): Promise<void> => {
    await checkSays(2, 'all 3 members are equal');
    await cluster.untilWhole();
    for (const at of NAMES.keys()) assert.equal((await cluster.ask(at, 'get', 'flipped')).out.trim(), VALUE);
  };
  const raiseAlarm = async (): Promise<void> => {
    await areSound();
    for (const name of ['node1', 'node2']) {
      const flips = (): number => cluster.logOf(name).split('a bit has flipped').length;
      const before = flips();
      await cluster.run(`kill -USR2 $(cat ${name}.pid)`);
      await cluster.until(`${name} is damaged`, () => flips() > before);
    }
    await checkSays(2, 'the CORRUPT alarm is active');
  };

  await cluster.run('export QUORATE_CHECK_INTERVAL=0');
  await cluster.start();
  await cluster.until('a write', async () => (await cluster.ask(2, 'put', 'flipped', VALUE)).code === 0);

  await t.test('a diverged member is repaired once the other two members agree on the data', async () => {
    await raiseAlarm();
    await saveAll();
    await alarmStep(2);
    await checkSays(1, 'node1 has data that differs');
    assert.match(await alarmStep(3), /node1 has data that differs from the majority's/);
    assert.match(await alarmStep(4), /^cleared the CORRUPT alarm/m);
    await areSound();
    assert.match(await afterRepair(1), /all 3 members are equal/);
    assert.match(await afterRepair(2), /differs from that of the majority/);
    assert.equal(await afterRepair(4), '');
  });

  await t.test(
    'the cluster can be rebuilt from the intact member when all three members have different data',
    async () => {
      await raiseAlarm();
      assert.match(await alarmStep(3), /no majority agrees/);
      await saveAll();
      assert.equal(await alarmStep(4), '', 'the alarm is cleared without a majority');
      const differences = await alarmStep(5);
      assert.equal(differences.match(/^< .*flipped/gm)?.length, 2, differences);
      assert.match(differences, /The alarm CORRUPT was on/);

      const restoring = new Page('restoring');
      for (const step of [1, 2]) await cluster.paste(restoring.commands('Before any restore', step));
      await cluster.paste(restoring.commands('Restore a backup file').replace('backup.db', '"$saved/node3.db"'));
      for (const step of [1, 2]) await cluster.paste(restoring.commands('Start the members', step));
      await areSound();
      assert.equal((await cluster.ask(0, 'put', 'after', 'all')).code, 0);
    },
  );

  await t.test("a member's former state can be compared with the cluster", async () => {
    // A former state has the format of the snapshot in a data directory.
    await cluster.run(`quorate snapshot save former.db && quorate snapshot restore former.db --data-dir former &&
      cp former/snapshots/*.snap node1/former-state.db && quorate put after changed`);
    const output = await cluster.paste(page.commands('A snapshot contradicts a member', 1), { mayFail: true });
    assert.deepEqual(output.match(/^[<>] .*/gm), [
      '< {"key":"after","value":"all"}',
      '> {"key":"after","value":"changed"}',
    ]);
  });
  assert.deepEqual(
    page.untried.filter((commands) => !commands.includes('# systemd')),
    [],
  );
});
