/** Short messages below the page: what an action did, with a way to undo it, or why it failed. */
import { signal } from '@preact/signals';
import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { isTransient, messageOf } from '../common/calls.js';
import { Icon } from './icon.js';

interface Options {
  readonly undo?: (() => unknown) | undefined;
  readonly isError?: boolean;
  /** Whether the message reports work that goes on. It then stays until that work ends. */
  readonly isProgress?: boolean;
  /** Whether the message stays until the user dismisses it, because its Undo has the only copy of a text. */
  readonly stays?: boolean;
}

interface Toast extends Options {
  readonly id: number;
  readonly text: string;
}

const SHOWN_MAX = 3;
const SHOWN_MS = 5000;
/** Display time in milliseconds of a toast with an error or an Undo button. */
const SHOWN_LONG_MS = 30_000;

const toasts = signal<readonly Toast[]>([]);
let count = 0;

export function toast(text: string, options: Options = {}): void {
  count += 1;
  const others = toasts.value.filter((one) => one.text !== text || one.undo !== undefined);
  const all = [...others, { id: count, text, ...options }];
  toasts.value = all.filter(({ stays }, at) => stays || at >= all.length - SHOWN_MAX);
}

/** Runs long work, which calls `show` to say how far it has come. */
export async function withProgress<Result>(work: (show: (text: string) => void) => Promise<Result>): Promise<Result> {
  const id = ++count;
  const others = (): readonly Toast[] => toasts.value.filter((one) => one.id !== id);
  try {
    return await work((text) => (toasts.value = [...others(), { id, text, isProgress: true }]));
  } finally {
    toasts.value = others();
  }
}

/** Runs a user's action, and shows its failure as a message. An undo that may succeed later is offered again. */
export async function runWithErrorToast(action: () => unknown, isUndo: boolean = false): Promise<void> {
  try {
    await action();
  } catch (error) {
    toast(messageOf(error), { isError: true, undo: isUndo && isTransient(error) ? action : undefined });
  }
}

/** Removes all messages, so that the next user of this tab sees none. */
export function clearToasts(): void {
  toasts.value = [];
}

function Message({ id, text, undo, isError = false, isProgress, stays }: Toast): VNode {
  const [isHeld, setHeld] = useState(false);
  const dismiss = (): void => {
    toasts.value = toasts.value.filter((one) => one.id !== id);
  };

  useEffect(() => {
    if (isHeld || isProgress || stays) return undefined;
    const timer = setTimeout(dismiss, isError || undo ? SHOWN_LONG_MS : SHOWN_MS);
    return () => clearTimeout(timer);
  }, [isHeld]);

  const [hold, release] = [(): void => setHeld(true), (): void => setHeld(false)];
  return (
    <div
      class={`toast ${isError ? 'bad' : isProgress ? 'accent' : 'ok'}`}
      onPointerEnter={hold}
      onPointerLeave={release}
      onFocusIn={hold}
      onFocusOut={release}
    >
      <Icon name={isError ? 'alert' : isProgress ? 'info' : 'done'} />
      <p>{text}</p>
      {undo && (
        <button
          type="button"
          class="button small"
          onClick={() => {
            dismiss();
            void runWithErrorToast(undo, true);
          }}
        >
          Undo
        </button>
      )}
      <button type="button" class="button quiet small square" aria-label="Dismiss" onClick={dismiss}>
        <Icon name="close" />
      </button>
    </div>
  );
}

/** The newest message comes first, because those that stay may fill the area. */
export function Toasts(): VNode {
  // An action of the previous user may have ended while the login form was shown.
  useLayoutEffect(clearToasts, []);
  return (
    <div class="toasts" role="status" aria-atomic="false">
      {toasts.value.toReversed().map((one) => (
        <Message key={one.id} {...one} />
      ))}
    </div>
  );
}
