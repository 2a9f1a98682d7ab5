/** A team's receiver: a webhook on loopback that keeps what Alertmanager sends. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import type { Labels } from './prometheus.js';

export interface Alert {
  readonly fingerprint: string;
  readonly status: 'firing' | 'resolved';
  readonly labels: Labels;
  readonly annotations: { readonly summary: string; readonly description: string };
}

export interface Pager {
  readonly url: string;
  /** The latest notification of each alert, by its fingerprint. */
  readonly alerts: Map<string, Alert>;
}

export async function startPager(t: TestContext): Promise<Pager> {
  const alerts = new Map<string, Alert>();
  const server = createServer((request, response) => {
    void json(request).then((sent) => {
      for (const alert of (sent as { readonly alerts: readonly Alert[] }).alerts) {
        // Prometheus repeats a resolved alert for some minutes, by which time the drill has moved on to the next
        // failure.
        if (alert.status === 'firing' || alerts.has(alert.fingerprint)) alerts.set(alert.fingerprint, alert);
      }
      return response.end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, alerts };
}
