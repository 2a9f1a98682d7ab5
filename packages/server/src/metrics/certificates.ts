/** Metrics of the certificates in use, by port. */
import type { TlsCredentials } from '@quorate/io/tls';
import type { Labels, MetricRow, Sample } from './scraped.js';

export interface Certificates {
  readonly clients: TlsCredentials | undefined;
  readonly members: TlsCredentials | undefined;
}

const CLIENTS: Labels = { port: 'clients' };
const MEMBERS: Labels = { port: 'members' };

function perPort({ clients, members }: Certificates, read: (one: TlsCredentials) => number | undefined): Sample[] {
  const ports = [[clients, CLIENTS] as const, [members, MEMBERS] as const];
  return ports.flatMap(([credentials, labels]) => {
    const value = credentials && read(credentials);
    return value === undefined ? [] : { value, labels };
  });
}

function secondsUntil(atMs: number | undefined): number | undefined {
  return atMs === undefined ? undefined : Math.floor((atMs - Date.now()) / 1000);
}

export const CERTIFICATE_ROWS: readonly MetricRow<Certificates>[] = [
  [
    'quorate_tls_certificate_expiry_seconds',
    'gauge',
    'Seconds until the certificate expires; negative once expired.',
    (ports) => perPort(ports, ({ expiry }) => secondsUntil(expiry.atMs)),
    ['port'],
  ],
  [
    'quorate_tls_revocation_list_expiry_seconds',
    'gauge',
    'Seconds until the next revocation list update is due; negative once overdue.',
    (ports) => perPort(ports, ({ revocationsUntilMs }) => secondsUntil(revocationsUntilMs)),
    ['port'],
  ],
  [
    'quorate_tls_reload_failures_total',
    'counter',
    'Failed certificate reloads; the old certificates stay in use.',
    (ports) => perPort(ports, ({ reloadFailures }) => reloadFailures),
    ['port'],
  ],
];
