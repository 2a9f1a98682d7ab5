/**
 * `quorate disarm`: clears the alarm CORRUPT. The alarm NOSPACE needs no command, because it clears once the store has
 * free space.
 */
import { SERVICES } from '@quorate/proto';
import { print } from '../common/io.js';
import type { CommandContext } from '../connection/client-command.js';
import { singleCall } from '../connection/single-call.js';

const { Alarm } = SERVICES['etcdserverpb.Maintenance'];

export async function disarm(context: CommandContext): Promise<void> {
  const { alarms } = await singleCall(context, Alarm, { action: 'GET', alarm: 'CORRUPT' });
  for (const { memberID, alarm } of alarms) await singleCall(context, Alarm, { action: 'DEACTIVATE', memberID, alarm });
  const ended = alarms.length > 0;
  const text = ended
    ? 'cleared the CORRUPT alarm. This does not repair any data: ' +
      '`quorate check` raises it again if the members still differ and no majority agrees\n'
    : 'the CORRUPT alarm is not active\n';
  print(context.io, context, { ended }, text);
}
