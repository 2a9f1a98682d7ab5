/** Two ways to choose one of a few options: tabs for the parts of a view, and a segmented switch for a mode. */
import type { ComponentChildren, VNode } from 'preact';
import { formatNumber } from '../common/format.js';
import type { Tone } from './status.js';

export interface Option<T extends string> {
  readonly value: T;
  readonly label: ComponentChildren;
  readonly count?: number | string | undefined;
  /** The colour of the count. */
  readonly tone?: Tone | undefined;
}

interface Props<T extends string> {
  /** The name of the group for screen readers. */
  readonly label: string;
  readonly options: readonly Option<T>[];
  readonly value: T;
  readonly onChange: (value: T) => void;
}

const STEPS: Readonly<Record<string, number>> = { ArrowLeft: -1, ArrowRight: 1 };

function Choice<T extends string>({
  label,
  options,
  value,
  onChange,
  isTabs,
}: Props<T> & { readonly isTabs: boolean }): VNode {
  const chosen = Math.max(
    0,
    options.findIndex((option) => option.value === value),
  );

  const press = (event: KeyboardEvent): void => {
    const step = STEPS[event.key];
    if (step === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    const next = (event.currentTarget as HTMLElement).children[
      (chosen + step + options.length) % options.length
    ] as HTMLElement;
    next.focus();
    next.click();
  };

  return (
    <div
      class={isTabs ? 'tabs' : 'segmented'}
      role={isTabs ? 'tablist' : 'radiogroup'}
      aria-label={label}
      onKeyDown={press}
    >
      {options.map((option, at) => (
        <button
          key={option.value}
          type="button"
          role={isTabs ? 'tab' : 'radio'}
          {...{ [isTabs ? 'aria-selected' : 'aria-checked']: option.value === value }}
          tabIndex={at === chosen ? 0 : -1}
          onClick={() => onChange(option.value)}
        >
          {option.label}
          {option.count !== undefined && (
            <>
              {' '}
              <span class={`pill ${option.tone ?? 'neutral'}`}>
                {typeof option.count === 'number' ? formatNumber(option.count) : option.count}
              </span>
            </>
          )}
        </button>
      ))}
    </div>
  );
}

export function Tabs<T extends string>(props: Props<T>): VNode {
  return <Choice {...props} isTabs />;
}

export function Segmented<T extends string>(props: Props<T>): VNode {
  return <Choice {...props} isTabs={false} />;
}
