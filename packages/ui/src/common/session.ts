/** The session: the page's user, and the features that the server offers to that user. */
import { batch, type ReadonlySignal, signal } from '@preact/signals';
import { call, endLogin, messageOf, needsLogin, type PageResponseOf, token } from './calls.js';
import { navigate, route } from './route.js';

const current = signal<PageResponseOf<'session'> | undefined>(undefined);

/** Undefined only before the first response. The frame shows no page until then. */
export const session: ReadonlySignal<PageResponseOf<'session'> | undefined> = current;

export async function loadSession(abort?: AbortSignal): Promise<void> {
  const bearer = token.peek();
  const response = await call('session', {}, abort);
  // The login form polls, and the user may have logged in since this request left.
  if (token.peek() !== bearer) return;
  batch(() => {
    current.value = response;
    if (response.copy && route.peek().page === 'overview') navigate('keys', {}, { replace: true });
    if (response.isLoginNeeded) endLogin();
    else needsLogin.value = false;
  });
}

export async function logIn(name: string, password: string): Promise<void> {
  token.value = undefined;
  token.value = (await call('login', { name, password })).token;
  await loadSession();
}

/** Forgets the token. Loading the page again also clears the user's data from memory. */
export async function logOut(): Promise<void> {
  const failure = await call('logout', {}, AbortSignal.timeout(5000)).then(() => undefined, messageOf);
  // The tab forgets the token even if the cluster has not recorded the logout. A toast would not survive the reload.
  token.value = undefined;
  if (failure !== undefined) {
    alert(`This tab is logged out, but a copy of its login may still work. A new password ends it.\n\n${failure}`);
  }
  location.reload();
}

/** The address at which programs reach the cluster, for samples of code. */
export function endpoint(): string {
  return session.value?.endpoint ?? location.origin;
}
