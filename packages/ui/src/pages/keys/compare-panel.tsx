/** The panel that compares a key or a prefix at two revisions. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call, type PageResponseOf } from '../../common/calls.js';
import { formatNumber } from '../../common/format.js';
import { useCall, useResource } from '../../common/resource.js';
import { setParams } from '../../common/route.js';
import { AllDone, Button, Field, Loaded, Panel, PropertyList } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { Difference } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { Differences } from './differences.js';
import { Author, atRevision, ChangeTime, type KeyOrPrefix, scopeOf, subjectOf, writtenOf } from './parts.js';
import { type Restore, RestoreDialog } from './restore-dialog.js';

const PAGE_KEYS = 200;

function RevisionField({
  label,
  name,
  value,
}: {
  readonly label: string;
  readonly name: string;
  readonly value: number;
}): VNode {
  const change = ({ valueAsNumber }: HTMLInputElement): void => {
    if (Number.isSafeInteger(valueAsNumber) && valueAsNumber > 0) {
      setParams({ [name]: valueAsNumber }, { replace: true });
    }
  };

  return (
    <Field label={label}>
      <input
        key={name}
        type="number"
        min={1}
        defaultValue={value}
        ref={(input) => {
          if (input && input !== document.activeElement) input.value = String(value);
        }}
        onInput={(event) => change(event.currentTarget)}
      />
    </Field>
  );
}

function ComparisonResult({
  place,
  before,
  after,
}: {
  readonly place: KeyOrPrefix;
  readonly before: number;
  readonly after: number;
}): VNode {
  const [first, setFirst] = useState<JsonBytes | undefined>(undefined);
  const load = async (abort: AbortSignal): Promise<PageResponseOf<'keys/compare'>> => {
    const differences: Difference[] = [];
    for (let from = first; ; ) {
      const page = await call(
        'keys/compare',
        { ...scopeOf(place), before, after, from: from && toArgument(from), limit: PAGE_KEYS - differences.length },
        abort,
      );
      differences.push(...page.differences);
      from = page.next;
      if (from === undefined || differences.length === PAGE_KEYS) return { ...page, differences };
    }
  };

  return (
    <Loaded resource={useResource(load, [first])}>
      {({ differences, next }) => (
        <>
          {differences.length === 0 ? (
            <AllDone title="Nothing differs">Values and leases are the same at both revisions.</AllDone>
          ) : (
            <Differences differences={differences} before={before} after={after} />
          )}
          {next && (
            <div class="row">
              <Button small repeats onClick={() => setFirst(next)}>
                Next page
              </Button>
            </div>
          )}
        </>
      )}
    </Loaded>
  );
}

export function ComparePanel({
  place,
  before,
  after,
}: {
  readonly place: KeyOrPrefix;
  readonly before: number;
  readonly after: number;
}): VNode {
  const [restore, setRestore] = useState<Restore | undefined>(undefined);
  const isOne = after === before + 1;
  const request = isOne ? { ...subjectOf(place), through: after, after: before } : undefined;
  const change = useCall('keys/changes', request).data?.changes[0];

  const footer = (
    <>
      {isOne && (
        <Button
          icon="undo"
          writes={writtenOf(place)}
          onClick={() => setRestore({ place, revision: before, seenRevision: after })}
        >
          Undo this change…
        </Button>
      )}
      <Button writes={writtenOf(place)} onClick={() => setRestore({ place, revision: before })}>
        Put back as of {atRevision(before)}…
      </Button>
    </>
  );

  return (
    <Panel
      title={isOne ? `Revision ${formatNumber(after)}` : 'Two revisions'}
      footer={footer}
      onClose={() => setParams({ before: undefined, after: undefined })}
    >
      {change && <PropertyList facts={{ By: <Author {...change} />, When: <ChangeTime {...change} /> }} />}
      <div class="keys-sides">
        <RevisionField label="From revision" name="before" value={before} />
        <RevisionField label="To revision" name="after" value={after} />
      </div>
      <ComparisonResult
        key={JSON.stringify([scopeOf(place), before, after])}
        place={place}
        before={before}
        after={after}
      />
      {restore && <RestoreDialog {...restore} onClose={() => setRestore(undefined)} />}
    </Panel>
  );
}
