/** Shows the results of the playground's writes and reads, and the linearizability checker's verdict. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { runWithErrorToast, Section, Segmented, Status } from '../../kit/index.js';
import type {
  LinearizabilityVerdict,
  PlaygroundClients,
  ReadConsistency,
  WriteOutcome,
} from '../../protocol/playground.js';

const CONSISTENCIES: readonly { readonly value: ReadConsistency; readonly label: string }[] = [
  { value: 'linearizable', label: 'Linearizable reads' },
  { value: 'serializable', label: 'Serializable reads' },
];

const OUTCOMES: readonly (readonly [WriteOutcome, string, string])[] = [
  ['acknowledged', 'Acknowledged', 'A majority has stored these writes.'],
  ['refused', 'Refused', 'These writes have certainly not been applied.'],
  ['unknown', 'Unknown', 'These writes got no definite response. They may have been applied, or may be applied later.'],
];

function VerdictText({
  verdict: { kind, operations, violations, evidence },
}: {
  readonly verdict: LinearizabilityVerdict;
}): VNode {
  const checked = formatCount(operations, 'operation');
  const [tone, title, text] = (
    {
      linearizable: [
        'ok',
        'Linearizable',
        `The checker found one order that explains all ${checked}, as if there were a single copy of the data.`,
      ],
      violation: ['bad', `Not linearizable: ${formatCount(violations, 'violation')}`, evidence],
      undecided: [
        'warn',
        'Undecided',
        `The checker found no violation in ${checked}, but some were too concurrent to check.`,
      ],
    } as const
  )[kind];

  return (
    <div class="playground-verdict">
      <strong role="status">
        <Status tone={tone}>{title}</Status>
      </strong>
      <p class="muted">{text}</p>
    </div>
  );
}

function choose(consistency: ReadConsistency): void {
  void runWithErrorToast(() => call('playground/reads', { consistency }));
}

export function Clients({ clients }: { readonly clients: PlaygroundClients }): VNode {
  const { consistency, writes, reads, latest, verdict } = clients;

  return (
    <Section
      title="Clients"
      summary={`A writer counts upwards. ${formatCount(reads.succeeded, 'read')} succeeded, ${formatNumber(reads.failed)} failed.`}
      actions={<Segmented label="Consistency of reads" options={CONSISTENCIES} value={consistency} onChange={choose} />}
    >
      <div class="playground-clients">
        <div>
          <dl class="playground-counts">
            {OUTCOMES.map(([outcome, label, meaning]) => (
              <div key={outcome} title={meaning}>
                <dt class="label">
                  <i class={`playground-write is-${outcome}`} /> {label}
                </dt>
                <dd>{formatNumber(writes[outcome])}</dd>
              </div>
            ))}
          </dl>
          <div class="playground-writes" aria-hidden="true">
            {latest.map(({ value, via, outcome }) => (
              <i
                key={value}
                class={`playground-write is-${outcome}`}
                title={`Write of ${value} through ${via}: ${outcome}`}
              />
            ))}
          </div>
        </div>
        <VerdictText verdict={verdict} />
      </div>
    </Section>
  );
}
