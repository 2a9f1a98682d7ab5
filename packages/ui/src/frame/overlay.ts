/** Which of the frame's own dialogs is open. `menu` is the sidebar in a narrow window. */
import { type Signal, signal } from '@preact/signals';

export const overlay: Signal<'palette' | 'help' | 'menu' | undefined> = signal(undefined);

export function closeOverlay(): void {
  overlay.value = undefined;
}
