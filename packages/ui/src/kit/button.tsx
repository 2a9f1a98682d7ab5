/** Buttons. A button waits for its action, reports a failure, and says why it is disabled. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { refusalOf, type Written } from '../common/writes.js';
import { Icon, type IconName } from './icon.js';
import { runWithErrorToast, toast } from './toast.js';

export interface ButtonProps {
  readonly children?: ComponentChildren;
  readonly kind?: 'primary' | 'danger' | 'quiet' | undefined;
  readonly icon?: IconName | undefined;
  /** The name of a button that shows only an icon, or a fuller name than its text. */
  readonly label?: string | undefined;
  readonly small?: boolean | undefined;
  /** The keys that the action writes. The button is disabled for a user who may not write them. */
  readonly writes?: Written | boolean | undefined;
  /** A string disables the button, and gives the reason. */
  readonly disabled?: boolean | string | undefined;
  readonly submit?: boolean | undefined;
  /** Whether each of several quick clicks counts, as for paging. Otherwise a double click counts as one. */
  readonly repeats?: boolean | undefined;
  readonly onClick?: (() => unknown) | undefined;
}

export function Button(props: ButtonProps): VNode {
  const { children, kind, icon, label, small, writes, disabled, submit, repeats, onClick } = props;
  const [isBusy, setBusy] = useState(false);
  const refusal = (writes && refusalOf(writes)) || disabled;
  const reason = typeof refusal === 'string' ? refusal : undefined;

  const click = (event: Event): void => {
    if (refusal || isBusy) {
      event.preventDefault();
      if (reason) toast(reason, { isError: true });
    } else if (onClick) {
      void runWithErrorToast(async () => {
        const result = onClick();
        if (!(result instanceof Promise)) return;
        setBusy(true);
        await result.finally(() => setBusy(false));
      });
    }
  };

  // aria-disabled, unlike disabled, keeps the focus on the button and lets a keyboard reach the reason.
  return (
    <button
      type={submit ? 'submit' : 'button'}
      class={['button', kind, small && 'small', children === undefined && 'square'].filter(Boolean).join(' ')}
      aria-label={label}
      aria-disabled={Boolean(refusal) || isBusy || undefined}
      title={reason ?? label}
      data-repeats={repeats || undefined}
      onClick={click}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

/**
 * Copies text to the clipboard. Browsers offer the clipboard's API only over HTTPS and on loopback, so this falls back
 * to execCommand().
 */
export async function copyText(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  const write = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', write);
  const isCopied = document.execCommand('copy');
  document.removeEventListener('copy', write);
  if (!isCopied) throw new Error('The browser does not allow copying here. Select the text and copy it.');
}

export function CopyButton({ text, label = 'Copy' }: { readonly text: string; readonly label?: string }): VNode {
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    await copyText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <Button kind="quiet" small icon={isCopied ? 'check' : 'copy'} label={isCopied ? 'Copied' : label} onClick={copy} />
  );
}
