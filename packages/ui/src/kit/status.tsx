/** Components that show a state. Each has a word or a shape besides its colour. */
import type { ComponentChildren, VNode } from 'preact';
import { Icon, type IconName } from './icon.js';

/** The colour of a state. Each name is also a CSS class that sets `--tone`. */
export type Tone = 'neutral' | 'accent' | 'ok' | 'warn' | 'bad' | 'past';

interface ToneProps {
  readonly tone?: Tone | undefined;
  readonly title?: string | undefined;
  readonly children: ComponentChildren;
}

/** A tinted label, for a state that should catch the eye. With `onRemove`, it shows a filter. */
export function Pill({
  tone = 'neutral',
  title,
  children,
  onRemove,
}: ToneProps & { readonly onRemove?: () => void }): VNode {
  return (
    <span class={`pill ${tone}`} title={title}>
      {children}
      {onRemove && (
        <button type="button" aria-label="Remove this filter" onClick={onRemove}>
          <Icon name="close" />
        </button>
      )}
    </span>
  );
}

/** A dot and a word, for a state that every row has. */
export function Status({ tone = 'neutral', title, children }: ToneProps): VNode {
  return (
    <span class={`status ${tone}`} title={title}>
      {children}
    </span>
  );
}

const ICONS: Readonly<Record<Tone, IconName>> = {
  neutral: 'info',
  accent: 'info',
  ok: 'done',
  warn: 'alert',
  bad: 'alert',
  past: 'history',
};

/** A box with a problem and its remedy, or with a hint. */
export function Notice(props: {
  readonly tone?: Tone | undefined;
  readonly title?: ComponentChildren;
  readonly children?: ComponentChildren;
  readonly actions?: ComponentChildren;
}): VNode {
  const { tone = 'neutral', title, children, actions } = props;
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : undefined}>
      <Icon name={ICONS[tone]} />
      <div class="notice-text">
        {title && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
      {actions && <div class="row">{actions}</div>}
    </div>
  );
}

/** A bar that is split into parts. Without `max`, the parts fill the bar. `label` says the same in words. */
export function Meter(props: {
  readonly label: string;
  readonly parts: readonly { readonly value: number; readonly tone?: Tone | 'faint' | undefined }[];
  readonly max?: number | undefined;
}): VNode {
  const { label, parts, max = 0 } = props;
  const whole = Math.max(
    max,
    parts.reduce((sum, { value }) => sum + value, 0),
  );
  return (
    <span class="meter" role="img" aria-label={label} title={label}>
      {parts.map(
        ({ value, tone = 'accent' }) =>
          value > 0 && <span class={tone} style={{ width: `${(100 * value) / whole}%` }} />,
      )}
    </span>
  );
}
