/**
 * Keeps the state of the page in its URL, as in `#/keys?prefix=config/`, so that every view has a link.
 *
 * The state follows the `#`, so the page works under any base path, and keys stay out of the logs of proxies.
 */
import { type ReadonlySignal, signal } from '@preact/signals';

export interface Route {
  /** The page's name, such as `keys`. */
  readonly page: string;
  readonly params: Readonly<Record<string, string | undefined>>;
}

/** Query parameters of a URL. Those that are undefined are left out. */
export type Params = Readonly<Record<string, string | number | undefined>>;

function parse(hash: string): Route {
  const [, page = '', query = ''] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { page: page || 'overview', params: Object.fromEntries(new URLSearchParams(query)) };
}

/** The address of the view that the page shows. */
let shownHash = location.hash;
const current = signal(parse(shownHash));

function showAddress(): void {
  shownHash = location.hash;
  current.value = parse(shownHash);
}
addEventListener('hashchange', showAddress);

export const route: ReadonlySignal<Route> = current;

export function href(page: string, params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) if (value !== undefined) query.set(name, String(value));
  const text = query.toString().replaceAll('%2F', '/').replaceAll('%3A', ':');
  return text === '' ? `#/${page}` : `#/${page}?${text}`;
}

/**
 * Opens a view. With `replace`, the browser's Back button skips the view that is left, as it should while a user types.
 */
export function navigate(page: string, params: Params = {}, { replace = false }: { replace?: boolean } = {}): void {
  const address = href(page, params);
  if (address === location.hash) return;
  history[replace ? 'replaceState' : 'pushState'](null, '', address);
  showAddress();
}

/** Changes some parameters of the present page, and keeps the others. */
export function setParams(changes: Params, options: { replace?: boolean } = {}): void {
  // The browser reports a click on a link, or on Back, only after it has changed the address. An effect of the old view
  // may run in between, and would bring that view back.
  if (location.hash !== shownHash) return;
  const { page, params } = current.peek();
  navigate(page, { ...params, ...changes }, options);
}
