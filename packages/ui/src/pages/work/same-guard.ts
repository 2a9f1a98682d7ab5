/** Makes a click after a lost response repeat the earlier request, which the server then does not apply twice. */
import { isTransient } from '../../common/calls.js';

/** The guards of the actions whose outcome is unknown. */
const unanswered = new Map<string, unknown>();

/** Returns a text for a call's `once`. Browsers offer randomUUID() only over HTTPS and on loopback. */
export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Calls `send` with the guard `fresh`, or with that of the last attempt at `action` if its outcome is unknown. */
export async function withSameGuard<Guard, Response>(
  action: readonly string[],
  fresh: Guard,
  send: (guard: Guard) => Promise<Response>,
): Promise<Response> {
  const key = JSON.stringify(action);
  const guard = (unanswered.get(key) ?? fresh) as Guard;
  unanswered.delete(key);
  return await send(guard).catch((error: unknown) => {
    if (isTransient(error)) unanswered.set(key, guard);
    throw error;
  });
}
