/** Finds the command palette's entries for the typed text. */
import { call } from '../common/calls.js';
import { theme, timeStyle } from '../common/preferences.js';
import { navigate, route } from '../common/route.js';
import { logOut, session } from '../common/session.js';
import type { IconName } from '../kit/index.js';
import { overlay } from './overlay.js';
import { pages } from './pages.js';
import { addSample } from './sample.js';

export interface PaletteCommand {
  readonly group: string;
  readonly icon: IconName;
  readonly title: string;
  /** Whether the title is a key. */
  readonly isKey?: boolean;
  readonly hint?: string;
  /** The text that Tab puts into the palette. */
  readonly completion?: string;
  readonly run: () => unknown;
}

/** Returns a command for each main button of the open page and panel, titled with the button's label. */
function buttonCommands(): PaletteCommand[] {
  const found = document.querySelectorAll<HTMLElement>(
    'main :is(.page-actions, .panel-foot, .past-strip, .selection) .button:not([aria-disabled])',
  );
  return [...found].map((button) => ({
    group: 'On this page',
    icon: 'right',
    title: button.getAttribute('aria-label') ?? button.textContent,
    run: () => button.click(),
  }));
}

function setting(title: string, icon: IconName, run: () => unknown): PaletteCommand {
  return { group: 'Settings', title, icon, run };
}

function settings(): PaletteCommand[] {
  return [
    setting('Use the light theme', 'sun', () => (theme.value = 'light')),
    setting('Use the dark theme', 'moon', () => (theme.value = 'dark')),
    setting("Use the system's theme", 'sun', () => (theme.value = 'system')),
    setting('Show relative times', 'clock', () => (timeStyle.value = 'relative')),
    setting('Show local times', 'clock', () => (timeStyle.value = 'local')),
    setting('Show times in UTC', 'clock', () => (timeStyle.value = 'utc')),
    setting('Show keyboard shortcuts', 'keyboard', () => (overlay.value = 'help')),
    ...(session.value?.loginBy === 'password' ? [setting('Log out', 'logout', logOut)] : []),
  ];
}

/** Returns the latest moment at which a clock showed this time, in the zone that the page shows times in. */
function lastTimeAt(hours: number, minutes: number, seconds: number): number {
  const date = new Date();
  const zone = timeStyle.value === 'utc' ? 'UTC' : '';
  date[`set${zone}Hours`](hours, minutes, seconds, 0);
  if (date.getTime() > Date.now()) date[`set${zone}Date`](date[`get${zone}Date`]() - 1);
  return date.getTime();
}

/** Reads `@1234` as a revision, and `@12:03` as a time. */
function timeTravelCommands(text: string): PaletteCommand[] {
  const { page, params } = route.value;
  const travel = (title: string, to: object): PaletteCommand[] => {
    const { prefix, prefix64, key, key64 } = params;
    const keyParams = page === 'keys' || page === 'history' ? { prefix, prefix64, key, key64 } : {};
    return [{ group: 'Go back in time', icon: 'history', title, run: () => navigate('keys', { ...keyParams, ...to }) }];
  };
  if (/^@[1-9]\d{0,14}$/.test(text)) {
    return travel(`Show the keys at revision ${text.slice(1)}`, { revision: text.slice(1) });
  }
  const [, hours, minutes, seconds = 0] = /^@([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text) ?? [];
  if (hours === undefined) return [];
  const time = lastTimeAt(Number(hours), Number(minutes), Number(seconds));
  return travel(`Show the keys as they were at ${text.slice(1)}`, { time });
}

/** Returns the commands that need no request. A title matches if it contains every word of the text. */
export function commandsFor(text: string): PaletteCommand[] {
  const words = text.toLowerCase().split(' ');
  const pageCommands = pages().map(({ name, title, icon, letter }) => ({
    group: 'Pages',
    icon,
    title,
    hint: `g ${letter}`,
    run: () => navigate(name),
  }));
  const sample: PaletteCommand[] = session.value?.offersSample
    ? [{ group: 'Actions', icon: 'plus', title: 'Add sample data', run: addSample }]
    : [];

  const all = [...pageCommands, ...buttonCommands(), ...sample, ...settings()];
  return [
    ...timeTravelCommands(text),
    ...all.filter(({ title }) => words.every((word) => title.toLowerCase().includes(word))),
  ];
}

const KEYS_MAX = 8;

export function folderCommand(title: string): PaletteCommand {
  const run = (): void => navigate('keys', { prefix: title });
  return { group: 'Keys', icon: 'folder', title, isKey: true, completion: title, run };
}

/** Returns the folders and keys that begin with the text. */
export async function keysFor(text: string, signal: AbortSignal): Promise<PaletteCommand[]> {
  const { children } = await call('keys/children', { prefix: text, separators: ['/'], limit: KEYS_MAX }, signal);
  const folder = text.slice(0, text.lastIndexOf('/') + 1) || undefined;
  return children.flatMap((child) => {
    const isFolder = 'prefix' in child;
    const title = (isFolder ? child.prefix : child.key).text;
    if (title === undefined) return [];
    if (isFolder) return folderCommand(title);
    const run = (): void => navigate('keys', { prefix: folder, key: title });
    return { group: 'Keys', icon: 'key', title, isKey: true, completion: title, run };
  });
}

export function searchFor(text: string): PaletteCommand {
  return {
    group: 'Search',
    icon: 'search',
    title: `Search keys and values for “${text}”`,
    run: () => navigate('keys', { search: text }),
  };
}
