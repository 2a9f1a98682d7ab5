/** Choices that the browser remembers between visits. */
import { type Signal, signal } from '@preact/signals';

/**
 * Returns a signal whose value is kept as JSON. If the browser refuses to store anything, the value lasts until the
 * page is closed.
 */
export function persistedSignal<T>(
  name: string,
  initial: T,
  storage: 'localStorage' | 'sessionStorage' = 'localStorage',
): Signal<T> {
  const key = `quorate ${location.pathname} ${name}`;
  const value = signal(initial);
  try {
    const stored = window[storage].getItem(key);
    if (stored !== null) value.value = JSON.parse(stored) as T;
  } catch {
    // Storage is unavailable or corrupt: keep the initial value.
  }

  let saved = value.peek();
  value.subscribe((next) => {
    if (next === saved) return;
    saved = next;
    try {
      if (next === undefined) window[storage].removeItem(key);
      else window[storage].setItem(key, JSON.stringify(next));
    } catch {
      // Storage is unavailable or full: keep the value in memory only.
    }
  });

  return value;
}

export type Theme = 'system' | 'light' | 'dark';
export type TimeStyle = 'relative' | 'local' | 'utc';

export const theme: Signal<Theme> = persistedSignal<Theme>('theme', 'system');
export const timeStyle: Signal<TimeStyle> = persistedSignal<TimeStyle>('times', 'relative');
