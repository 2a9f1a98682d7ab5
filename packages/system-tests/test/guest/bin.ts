/**
 * `make test-guest`: runs the manual's commands under a real systemd and Docker, and cuts the power. run.ts explains
 * the arguments.
 */
import { Machine } from './machine.js';
import { prepareImage } from './prepare.js';
import { main, prepare, runParts } from './run.js';
import { GUEST } from './steps.js';

await main(async () => {
  const folder = prepare(GUEST);
  const machine = new Machine(prepareImage(), folder);
  await runParts(GUEST, folder, {
    before: async (part, title) => {
      if (title.startsWith('A new machine')) await machine.replace();
      await machine.start(part !== 'power-cuts');
    },
    run: (script) => machine.run(script),
    close: () => machine.cutPower(),
  });
});
