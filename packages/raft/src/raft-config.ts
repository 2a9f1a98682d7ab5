/** Validates the settings of the Raft core. */
import { formatValue } from './checks.js';
import type { RaftConfig } from './common/types.js';

const PRIORITY_MAX = 255;

/** @throws RangeError that names the setting, its value and what is allowed. */
export function checkRaftConfig(config: RaftConfig): void {
  const positive = [
    'id',
    'electionTicks',
    'heartbeatTicks',
    'appendBytesMax',
    'inflightMessagesMax',
    'inflightBytesMax',
    'uncommittedBytesMax',
    'committedBytesPerReadyMax',
  ] as const;
  for (const name of positive) {
    const value = config[name];
    refuseUnless(
      Number.isSafeInteger(value) && value > 0,
      `${name} must be a positive integer, got ${formatValue(value)}`,
    );
  }

  const {
    electionTicks,
    heartbeatTicks,
    appendBytesMax,
    inflightBytesMax,
    priority,
    reads,
    entryBytesMin = 0,
  } = config;
  refuseUnless(
    Number.isSafeInteger(entryBytesMin) && entryBytesMin >= 0,
    `entryBytesMin must be a non-negative integer, got ${formatValue(entryBytesMin)}`,
  );
  refuseUnless(
    electionTicks > heartbeatTicks,
    `electionTicks (${electionTicks}) must be greater than heartbeatTicks (${heartbeatTicks})`,
  );
  refuseUnless(
    inflightBytesMax >= appendBytesMax,
    `inflightBytesMax (${inflightBytesMax}) must be at least appendBytesMax (${appendBytesMax})`,
  );
  refuseUnless(
    Number.isSafeInteger(priority) && priority >= 0 && priority <= PRIORITY_MAX,
    `option "priority" must be an integer from 0 to ${PRIORITY_MAX}, got ${formatValue(priority)}`,
  );
  refuseUnless(
    reads === 'safe' || reads === 'lease',
    `option "reads" must be "safe" or "lease", got ${formatValue(reads)}`,
  );
  refuseUnless(
    typeof config.random === 'function',
    'option "random" must be a function that returns an integer in [0, bound)',
  );
}

function refuseUnless(condition: boolean, message: string): void {
  if (!condition) throw new RangeError(message);
}
