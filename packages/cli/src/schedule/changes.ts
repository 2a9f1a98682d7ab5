/** `quorate schedule trigger`, `pause`, `resume` and `destroy`. */
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print } from '../common/io.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';
import { requireSchedule } from './reports.js';

const CHANGES = { trigger: 'triggered', pause: 'paused', resume: 'resumed', destroy: 'destroyed' } as const;

export async function changeSchedule(
  io: CliIo,
  change: keyof typeof CHANGES,
  name: string,
  options: ClientFlags,
): Promise<void> {
  await withStore(io, options, async (store) => {
    const { processes } = await requireSchedule(store, name);
    if ((await store.scheduled(name)[change]()) === false) {
      const reason = `schedule ${printable(name)} cannot be ${CHANGES[change]}: no process has registered this schedule`;
      throw new CliFailure(EXIT.notFound, reason);
    }
    if (change === 'trigger' && processes.length === 0) {
      io.err('no process is running this schedule; the run will start when a process is available\n');
    }
  });

  print(io, options, { [CHANGES[change]]: name }, `${CHANGES[change]} ${printable(name)}\n`);
}
