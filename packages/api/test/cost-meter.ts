/** A server and a client, between which requests, log entries and bytes are counted. */
import type { TestContext } from 'node:test';
import { type ClientStore, connect } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';

/** The value is so large that headers and keys vanish when bytes are rounded to whole copies. */
export const VALUE: string = 'x'.repeat(100_000);

/** Requests, log entries, copies of VALUE in the log, and copies sent to the client. */
export type Cost = readonly number[];

/** The metrics of requests and of log entries. */
type Counted = readonly [requests: RegExp, entries: RegExp];

/** A status and a worker's requests for offers are left out, because their number depends on timing. */
export const WITH_TIMERS: Counted = [
  /^grpc_server_msg_received_total(?!.*"(?:Status|Dispatch)").* (\d+)$/gm,
  /^etcd_server_proposals_committed_total (\d+)$/gm,
];
/**
 * Renewals and the entries that note the date are left out too, because a call on a slow machine would always meet one.
 */
const WITHOUT_TIMERS: Counted = [
  /^grpc_server_msg_received_total(?!.*"(?:Status|Dispatch|LeaseKeepAlive)").* (\d+)$/gm,
  /^etcd_server_apply_duration_seconds_count.*op="(?:Put|Txn|DeleteRange|LeaseGrant|LeaseRevoke)".* (\d+)$/gm,
];
const LOG_BYTES = /^etcd_disk_wal_write_bytes_total (\d+)$/gm;

export class CostMeter {
  readonly store: ClientStore;
  readonly link: Link;
  readonly #endpoint: string;

  private constructor(store: ClientStore, link: Link, endpoint: string) {
    this.store = store;
    this.link = link;
    this.#endpoint = endpoint;
  }

  static async start(t: TestContext): Promise<CostMeter> {
    const servers = await EtcdServers.start({ command: QUORATE_ETCD });
    const [endpoint = ''] = servers.endpoints;
    const link = await Link.to(endpoint);
    const store = await connect(link.endpoint);
    t.after(async () => {
      await store.close();
      await Promise.all([link.close(), servers.stop()]);
    });
    return new CostMeter(store, link, endpoint);
  }

  async costOf(work: () => Promise<unknown>, counted: Counted = WITHOUT_TIMERS): Promise<Cost> {
    const before = await this.#totals(counted);
    await work();
    return (await this.#totals(counted)).map((total, at) => Math.round(total - (before[at] ?? 0)));
  }

  /** Sums the metrics that each pattern matches. */
  async metrics(...patterns: RegExp[]): Promise<number[]> {
    const text = await (await fetch(`http://${this.#endpoint}/metrics`)).text();
    return patterns.map((pattern) => [...text.matchAll(pattern)].reduce((sum, [, count]) => sum + Number(count), 0));
  }

  async #totals(counted: Counted): Promise<Cost> {
    const [requests = 0, entries = 0, logBytes = 0] = await this.metrics(...counted, LOG_BYTES);
    return [requests, entries, logBytes / VALUE.length, this.link.bytesBack / VALUE.length];
  }
}
