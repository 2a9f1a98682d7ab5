/**
 * Maps etcd's three corruption checks to Quorate's one comparison of the members. No flag turns that comparison off.
 */
import { boolean, type CheckConfig } from '@quorate/server/config';
import type { EtcdFlagReader } from './reader.js';

const FEATURE_GATES = ['InitialCorruptCheck', 'CompactHashCheck'] as const;
type CheckSettings = Pick<CheckConfig, 'checkIntervalMs' | 'checkAtStart'>;
type FeatureGates = Partial<Record<(typeof FEATURE_GATES)[number], boolean>>;

/** `variables` holds the values of the QUORATE_CHECK_* variables, which apply unless a flag asks for a check. */
export function readChecks(reader: EtcdFlagReader, variables: CheckSettings): CheckSettings {
  const gates = readGates(reader);
  const isCompactChecked = gates.CompactHashCheck ?? reader.boolean('experimental-compact-hash-check-enabled');
  const intervalsMs = [
    reader.durationMs('corrupt-check-time'),
    isCompactChecked ? reader.durationMs('compact-hash-check-time') : 0,
  ].filter((intervalMs) => intervalMs > 0);
  return {
    checkIntervalMs: intervalsMs.length === 0 ? variables.checkIntervalMs : Math.ceil(Math.min(...intervalsMs)),
    checkAtStart:
      (gates.InitialCorruptCheck ?? reader.boolean('experimental-initial-corrupt-check')) || variables.checkAtStart,
  };
}

function readGates(reader: EtcdFlagReader): FeatureGates {
  const gates: FeatureGates = {};
  for (const pair of reader.text('feature-gates').split(',')) {
    const [name = '', text = ''] = pair.split('=').map((part) => part.trim());
    const gate = FEATURE_GATES.find((known) => known === name);
    const value = boolean.parse(text);

    if (gate === undefined) {
      const problem = `is ignored: only ${FEATURE_GATES.join(' and ')} count`;
      if (name !== '') reader.warn('feature-gates', `has a gate that ${problem}`, `--feature-gates=${pair} ${problem}`);
    } else if (value === undefined) {
      reader.refuseInvalid(
        'feature-gates',
        `${gate}= followed by ${boolean.allowed}`,
        `--feature-gates=${pair}: expected ${boolean.allowed}`,
      );
    } else {
      gates[gate] = value;
    }
  }
  return gates;
}
