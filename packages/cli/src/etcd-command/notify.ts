/**
 * Reports to systemd that the member is ready, for units with `Type=notify`. The message is sent by running the
 * `systemd-notify` program, because Node.js lacks Unix datagram sockets.
 *
 * systemd accepts a message from such a child process only if the unit has `NotifyAccess=all` or the sender runs as
 * root.
 */
import { execFile } from 'node:child_process';

const TIMEOUT_MS = 5_000;

/**
 * Notifies systemd that the member is ready; a no-op without NOTIFY_SOCKET. Calls `failed` with the reason if the
 * notification fails.
 */
export function notifyReady(env: Readonly<Record<string, string | undefined>>, failed: (reason: string) => void): void {
  if ((env['NOTIFY_SOCKET'] ?? '') === '') return;
  execFile('systemd-notify', ['--ready', `--pid=${process.pid}`], { env: { ...env }, timeout: TIMEOUT_MS }, (error) => {
    // Do not compare with null: on success, Deno passes undefined.
    if (error) failed(error.message);
  });
}
