/** Lists the keys that differ between two revisions. Each key opens to the difference of its values. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { formatSize } from '../../common/format.js';
import { useResource } from '../../common/resource.js';
import { rawOf } from '../../common/text.js';
import { Icon, KeyText, Loaded, Pill } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { Difference, ValueSummary } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { Diff } from './diff.js';
import { Kind } from './parts.js';

/** Number of keys that are initially expanded. */
const INITIALLY_EXPANDED = 3;

interface ComparedRevisions {
  readonly before: number;
  readonly after: number;
  /** Whether `after` is about to be written, so that a lease that has ended matters. */
  readonly isRestore?: boolean;
}

function Values({ difference, before, after }: ComparedRevisions & { readonly difference: Difference }): VNode {
  const load = (abort: AbortSignal): Promise<(JsonBytes | undefined)[]> => {
    const valueAt = async (summary: ValueSummary | undefined, revision: number): Promise<JsonBytes | undefined> => {
      if (summary === undefined || rawOf(summary.preview).length === summary.bytes) return summary?.preview;
      return (await call('keys/get', { key: toArgument(difference.key), revision }, abort)).found?.value;
    };
    return Promise.all([valueAt(difference.before, before), valueAt(difference.after, after)]);
  };

  const resource = useResource(load, [difference.before?.modRevision, difference.after?.modRevision]);
  return (
    <Loaded resource={resource}>
      {([left, right]) =>
        left?.base64 === right?.base64 ? (
          <p class="label">Only the lease differs.</p>
        ) : (
          <Diff before={left} after={right} />
        )
      }
    </Loaded>
  );
}

function Item({
  difference,
  isOpenFirst,
  ...sides
}: ComparedRevisions & { readonly difference: Difference; readonly isOpenFirst: boolean }): VNode {
  const [isOpen, setOpen] = useState(isOpenFirst);
  const { key, before, after } = difference;
  return (
    <li>
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Icon name={isOpen ? 'down' : 'right'} />
        <span class="grow">
          <KeyText value={key} />
        </span>
        {sides.isRestore && after?.lease === 'gone' && <Pill tone="warn">lease ended</Pill>}
        <span class="label">{formatSize((after ?? before)?.bytes ?? 0)}</span>
        <Kind kind={before === undefined ? 'created' : after === undefined ? 'deleted' : 'changed'} />
      </button>
      {isOpen && <Values difference={difference} {...sides} />}
    </li>
  );
}

export function Differences({
  differences,
  ...sides
}: ComparedRevisions & { readonly differences: readonly Difference[] }): VNode {
  return (
    <ul class="keys-differences" aria-label="Differences">
      {differences.map((difference, at) => (
        <Item key={difference.key.base64} difference={difference} isOpenFirst={at < INITIALLY_EXPANDED} {...sides} />
      ))}
    </ul>
  );
}
