/** Shows code, and offers a view's action as code for programs and scripts. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { LAYOUT } from '../common/text.js';
import { Button, CopyButton } from './button.js';
import { Dialog } from './dialog.js';
import { Tabs } from './tabs.js';
import { Escaped } from './values.js';

/** Maps the name of a language or program, such as `TypeScript`, `curl` or `etcdctl`, to its code. */
export type Samples = Readonly<Record<string, string>>;

export function Code({ text }: { readonly text: string }): VNode {
  return (
    <div class="code">
      <pre tabIndex={0}>
        <Escaped value={text} plain={LAYOUT} />
      </pre>
      <CopyButton text={text} />
    </div>
  );
}

export function CodeSamples({ samples }: { readonly samples: Samples }): VNode {
  const names = Object.keys(samples);
  const [chosen, choose] = useState('');
  const name = names.includes(chosen) ? chosen : (names[0] ?? '');

  return (
    <div class="samples">
      {names.length > 1 && (
        <Tabs
          label="Language"
          options={names.map((value) => ({ value, label: value }))}
          value={name}
          onChange={choose}
        />
      )}
      <Code text={samples[name] ?? ''} />
    </div>
  );
}

export function CopyAsCode({ samples, small }: { readonly samples: () => Samples; readonly small?: boolean }): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button kind="quiet" icon="code" label="Copy as code" small={small} onClick={() => setOpen(true)} />
      {isOpen && (
        <Dialog title="Copy as code" wide onClose={() => setOpen(false)}>
          <CodeSamples samples={samples()} />
        </Dialog>
      )}
    </>
  );
}
