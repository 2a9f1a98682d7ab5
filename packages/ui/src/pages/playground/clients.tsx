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

/** `isLost` says that the cluster has lost its data, which the checker cannot see. */
export function Verdict(props: { readonly verdict: LinearizabilityVerdict; readonly isLost: boolean }): VNode {
  const { kind, operations, violations, evidence } = props.verdict;
  const checked = formatCount(operations, 'operation');
  const [tone, title, text] = (
    {
      linearizable: [
        'ok',
        'Linearizable',
        `The checker found one order that explains all ${checked}, as if there were a single copy of the data.`,
      ],
      lost: [
        'neutral',
        'No verdict on the loss',
        'The checker sees only responses, and the cluster gives none any more.',
      ],
      violation: ['bad', `Not linearizable: ${formatCount(violations, 'violation')}`, evidence],
      undecided: [
        'warn',
        'Undecided',
        `The checker found no violation in ${checked}, but some were too concurrent to check.`,
      ],
    } as const
  )[props.isLost && kind !== 'violation' ? 'lost' : kind];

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
  const { consistency, writes, reads, latest } = clients;

  return (
    <Section
      title="Clients"
      summary={`A writer counts upwards. ${formatCount(reads.succeeded, 'read')} succeeded, ${formatNumber(reads.failed)} failed.`}
      actions={<Segmented label="Consistency of reads" options={CONSISTENCIES} value={consistency} onChange={choose} />}
    >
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
    </Section>
  );
}
