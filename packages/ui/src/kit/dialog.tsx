/** Modal dialogs, on the browser's `dialog` element, which keeps the focus inside and closes on Escape. */
import { signal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../common/calls.js';
import { Button, type ButtonProps } from './button.js';
import { Notice } from './status.js';
import { toast } from './toast.js';

/** The bare dialog. It is open for as long as it is rendered. */
export function Modal(props: {
  readonly class: string;
  readonly label?: string;
  readonly labelledBy?: string;
  readonly closesOutside: boolean;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}): VNode {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);

  // The browser may close the dialog in spite of preventDefault(). If onClose() keeps it, it is then opened again.
  const cancel = (event: Event): void => {
    if (event.target !== element.current) return;
    event.preventDefault();
    props.onClose();
  };

  return (
    <dialog
      ref={element}
      class={props.class}
      aria-label={props.label}
      aria-labelledby={props.labelledBy}
      onCancel={cancel}
      onClose={() => element.current?.showModal()}
      onMouseDown={props.closesOutside ? cancel : undefined}
    >
      {props.children}
    </dialog>
  );
}

/** The result of an action after which its dialog does not close. */
export const STAY_OPEN: unique symbol = Symbol();

export interface DialogProps {
  readonly title: ComponentChildren;
  readonly children?: ComponentChildren;
  readonly onClose: () => void;
  /** The text of the main button, which names the result: "Retry 18 failed jobs". */
  readonly action?: string | undefined;
  /** The main button's work. The dialog closes when it succeeds, and shows the error when it fails. */
  readonly onAction?: (() => unknown) | undefined;
  readonly danger?: boolean | undefined;
  /** As for a button. Default: true. */
  readonly writes?: ButtonProps['writes'];
  readonly disabled?: boolean | undefined;
  readonly wide?: boolean | undefined;
  /** Content that stays in view above the buttons, as an error does. */
  readonly notice?: ComponentChildren;
  /** Whether the user has typed something, which Escape and Cancel discard only after a question. */
  readonly isDirty?: boolean | undefined;
}

function DiscardQuestion({ onDiscard }: { readonly onDiscard: () => void }): VNode {
  const discard = (
    <Button small onClick={onDiscard}>
      Discard
    </Button>
  );
  return (
    <div role="alert">
      <Notice tone="warn" title="Discard what you have typed?" actions={discard} />
    </div>
  );
}

export function Dialog(props: DialogProps): VNode {
  const { title, children, onClose, action, onAction, danger, writes = true, disabled, wide, notice, isDirty } = props;
  const id = useId();
  const form = useRef<HTMLFormElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [isLeaving, setLeaving] = useState(false);
  const [error, setError] = useState<string | undefined>(undefined);

  // The first field gets the focus. Without a field, Enter confirms, unless the action destroys something.
  useLayoutEffect(() => {
    const find = (selector: string): HTMLElement | null | undefined => form.current?.querySelector(selector);
    (find('input, select, textarea') ?? find(danger ? 'footer button' : 'footer button:last-child'))?.focus();
  }, []);

  const leave = isDirty ? (): void => setLeaving(true) : onClose;
  const submit = async (): Promise<void> => {
    setBusy(true);
    setLeaving(false);
    setError(undefined);
    try {
      if ((await onAction?.()) === STAY_OPEN) setBusy(false);
      else onClose();
    } catch (failure) {
      // The user may have closed the dialog while its action ran.
      if (form.current === null) toast(messageOf(failure), { isError: true });
      setError(messageOf(failure));
      setBusy(false);
    }
  };

  return (
    <Modal class={wide ? 'dialog wide' : 'dialog'} labelledBy={id} closesOutside={action === undefined} onClose={leave}>
      <form
        ref={form}
        onSubmit={(event) => {
          event.preventDefault();
          if (action !== undefined) void submit();
        }}
      >
        <h2 id={id}>{title}</h2>
        <div class="dialog-body stack" tabIndex={0}>
          {children}
        </div>
        {(error || notice || isLeaving) && (
          <div class="dialog-notices stack" tabIndex={0}>
            {isLeaving && <DiscardQuestion onDiscard={onClose} />}
            {error && <Notice tone="bad">{error}</Notice>}
            {notice}
          </div>
        )}
        <footer>
          <Button onClick={leave}>{action === undefined ? 'Close' : 'Cancel'}</Button>
          {action !== undefined && (
            <Button submit kind={danger ? 'danger' : 'primary'} writes={writes} disabled={disabled || isBusy}>
              {action}
            </Button>
          )}
        </footer>
      </form>
    </Modal>
  );
}

interface Confirmation extends Pick<DialogProps, 'title' | 'danger' | 'wide' | 'writes'> {
  readonly body?: ComponentChildren;
  readonly action: string;
}

const pendingConfirmation = signal<(Confirmation & { readonly answer: (isYes: boolean) => void }) | undefined>(
  undefined,
);

/** Asks before an action, and returns whether the user agreed. */
export function confirm(question: Confirmation): Promise<boolean> {
  pendingConfirmation.value?.answer(false);
  return new Promise((answer) => {
    pendingConfirmation.value = { ...question, answer };
  });
}

/** Cancels the open confirmation dialog, if there is one. */
export function dismissConfirmation(): void {
  pendingConfirmation.peek()?.answer(false);
  pendingConfirmation.value = undefined;
}

export function ConfirmationDialog(): VNode | null {
  const question = pendingConfirmation.value;
  if (question === undefined) return null;
  const { body, answer, ...rest } = question;
  const close = (): void => {
    if (pendingConfirmation.peek() === question) dismissConfirmation();
  };
  return (
    <Dialog key={question} {...rest} onAction={() => answer(true)} onClose={close}>
      {body}
    </Dialog>
  );
}
