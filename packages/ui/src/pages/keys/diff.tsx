/** Shows how two values differ. A difference that is too long says so, and opens further. */
import type { ComponentChildren, VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { LAYOUT } from '../../common/text.js';
import { Button, Escaped } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { type LinePart, linesOf } from './diff-lines.js';

/** Factor by which Show more raises the limits. A browser needs seconds to lay out a whole megabyte. */
const ZOOM_STEP = 8;
const SIGNS: Readonly<Record<string, string>> = { added: '+', removed: '−' };
const TONES: Readonly<Record<string, string>> = { added: 'ok', removed: 'bad' };

function renderPart({ kind, text }: LinePart): ComponentChildren {
  if (kind === 'gap' || kind === 'cut') return <span class={kind}>… {text} …</span>;
  const visible = <Escaped value={text} plain={LAYOUT} />;
  return kind === 'marked' ? <mark>{visible}</mark> : visible;
}

export function Diff({
  before,
  after,
}: {
  readonly before: JsonBytes | undefined;
  readonly after: JsonBytes | undefined;
}): VNode {
  const [zoom, setZoom] = useState(1);
  const lines = useMemo(() => linesOf(before, after, zoom), [before?.base64, after?.base64, zoom]);
  const parts = lines.flatMap((line) => line.parts);
  const hidesChanges = [...lines, ...parts].some(({ kind }) => kind === 'cut');

  return (
    <div class="keys-diff mono">
      {(hidesChanges || parts.some(({ kind }) => kind === 'gap')) && (
        <p class={hidesChanges ? 'row cut' : 'row gap'}>
          <span class="grow">{hidesChanges ? 'Some changes are not shown.' : 'Long lines are shortened.'}</span>
          <Button small onClick={() => setZoom(zoom * ZOOM_STEP)}>
            Show more
          </Button>
        </p>
      )}
      {lines.length === 0 && <div class="gap">An empty value</div>}
      {lines.map(({ kind, parts }, at) => (
        <div key={at} class={`${kind} ${TONES[kind] ?? ''}`} data-sign={SIGNS[kind]}>
          {parts.map(renderPart)}
        </div>
      ))}
    </div>
  );
}
