/**
 * The program `quorate` on a machine with bad memory: SIGUSR2 flips a bit in the value of the key `flipped`, another
 * one at each member.
 */

import { runCli } from '@quorate/cli/program';
import { runProgram } from '@quorate/cli/serve/run-program';
import { flipBitInMemory } from '@quorate/testkit/common/damage';

await runProgram((argv, io, load) =>
  runCli(argv, io, async () => {
    const modules = await load();
    return {
      ...modules,
      openMember: async (options) => {
        const member = await modules.openMember(options);
        process.removeAllListeners('SIGUSR2').on('SIGUSR2', () => {
          flipBitInMemory(member, 'flipped', Number(member.cluster.status().name.at(-1)) - 1);
          io.err('a bit has flipped\n');
        });
        return member;
      },
    };
  }),
);
