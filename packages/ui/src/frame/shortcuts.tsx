/** The keyboard shortcuts that work on every page, and the dialog that lists them. */
import type { VNode } from 'preact';
import { navigate } from '../common/route.js';
import { Dialog } from '../kit/index.js';
import { closeOverlay, overlay } from './overlay.js';
import { pages } from './pages.js';

export const PALETTE_KEYS: string = /Mac|iPhone|iPad/.test(navigator.userAgent) ? '⌘ K' : 'Ctrl K';

let previousKey = '';

function focus(selector: string): boolean {
  const element = document.querySelector<HTMLElement>(selector);
  element?.focus();
  return element !== null;
}

/** Handles a key that was pressed outside an input field. Returns whether the key is a shortcut. */
function run(key: string, isAfterG: boolean, target: Element): boolean {
  const page = isAfterG ? pages().find(({ letter }) => letter === key) : undefined;
  if (page) navigate(page.name);
  else if (key === '?') overlay.value = 'help';
  else if (key === '/') {
    if (!focus('main input[type=search]')) overlay.value = 'palette';
  } else if (key === 'j' || (key === 'ArrowDown' && target.closest('main, nav') === null)) {
    return focus('main tbody tr[tabindex="0"]');
  } else return false;
  return true;
}

export function pressShortcut(event: KeyboardEvent): void {
  const { key, ctrlKey, metaKey, altKey } = event;
  const target = event.target as Element;
  const isAfterG = previousKey === 'g';
  previousKey = '';

  if (event.defaultPrevented || altKey) return;
  if (ctrlKey || metaKey) {
    if (key !== 'k' || (overlay.value !== 'palette' && document.querySelector('dialog[open]'))) return;
    overlay.value = overlay.value === 'palette' ? undefined : 'palette';
    event.preventDefault();
  } else if (target.closest('input:not([type=checkbox]), select, textarea, dialog') === null) {
    previousKey = key;
    if (run(key, isAfterG, target)) event.preventDefault();
  } else if (key === 'ArrowDown' && target.matches('main input[type=search]') && focus('main tbody tr[tabindex="0"]')) {
    event.preventDefault();
  }
}

function Keys({ title, rows }: { readonly title: string; readonly rows: readonly (readonly string[])[] }): VNode {
  return (
    <div>
      <h3>{title}</h3>
      <dl>
        {rows.map(([meaning, ...keys]) => (
          <div key={meaning}>
            <dt>{meaning}</dt>
            <dd>
              {keys.map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

export function Help(): VNode {
  const everywhere = [
    ['Find pages, actions and keys', PALETTE_KEYS],
    ['Search this page', '/'],
    ['Next row', 'j', '↓'],
    ['Previous row', 'k', '↑'],
    ['Open the row', 'Enter'],
    ['Select the row', 'Space'],
    ['Close the panel or dialog', 'Esc'],
    ['Show this list', '?'],
  ];
  return (
    <Dialog title="Keyboard shortcuts" wide onClose={closeOverlay}>
      <div class="shortcuts">
        <Keys title="On every page" rows={everywhere} />
        <Keys title="Go to" rows={pages().map(({ title, letter }) => [title, 'g', letter])} />
      </div>
      <p class="label">
        This page includes open-source libraries: <a href="licenses.txt">their licences</a>.
      </p>
    </Dialog>
  );
}
