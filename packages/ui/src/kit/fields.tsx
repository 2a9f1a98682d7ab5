/** Parts of forms. The style sheet also covers plain `input`, `select` and `textarea` elements. */
import { type ComponentChildren, cloneElement, type VNode } from 'preact';
import { useId } from 'preact/hooks';
import { Icon } from './icon.js';

/** Gives one control a label, and a hint or an error. */
export function Field(props: {
  readonly label: string;
  readonly hint?: ComponentChildren;
  readonly error?: string | undefined;
  readonly children: VNode;
}): VNode {
  const { label, hint, error, children } = props;
  const id = useId();
  const note = error ?? hint;

  return (
    <div class="field">
      <label for={id}>{label}</label>
      {cloneElement(children, {
        id,
        'aria-invalid': error ? true : undefined,
        'aria-describedby': note ? `${id}-note` : undefined,
      })}
      {note && (
        <p id={`${id}-note`} class={error ? 'label toned bad' : 'label'}>
          {note}
        </p>
      )}
    </div>
  );
}

/** A page's search or filter. The key `/` moves the focus here, and Escape clears the text. */
export function SearchInput(props: {
  readonly label: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
  /** True if the `/` shortcut focuses an earlier search field of the page instead. */
  readonly isSecond?: boolean;
}): VNode {
  const { label, value, onInput, isSecond } = props;
  const press = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || value === '') return;
    event.preventDefault();
    onInput('');
  };

  return (
    <div class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        spellcheck={false}
        autocapitalize="off"
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
        onKeyDown={press}
      />
      {value === '' && !isSecond && <kbd aria-hidden="true">/</kbd>}
    </div>
  );
}
