/** Three members whose peer traffic goes through proxies (Link), which a test or a benchmark can slow down. */
import { type EtcdFlags, EtcdServers } from '../processes/etcd-servers.js';
import { freePorts } from '../processes/free-ports.js';
import { Link } from './link.js';

export interface LinkedServers {
  readonly servers: EtcdServers;
  readonly links: readonly Link[];
  stop(): Promise<unknown>;
}

/** Starts the cluster. Only the first `linked` members get a proxy, because each proxy adds a few milliseconds. */
export async function startLinked(
  command: readonly string[],
  linked: number,
  flags: EtcdFlags = {},
): Promise<LinkedServers> {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const links = await Promise.all(addresses.slice(0, linked).map((address) => Link.to(address)));
  const closeLinks = (): Promise<unknown> => Promise.all(links.map((link) => link.close()));
  const urlOf = (at: number): string => `http://${links[at]?.endpoint ?? addresses[at]}`;

  try {
    const servers = await EtcdServers.start({
      command,
      members: addresses.length,
      flags: { ...flags, 'initial-cluster': addresses.map((_, at) => `m${at}=${urlOf(at)}`).join() },
      ownFlags: (at) => ({ 'listen-peer-urls': `http://${addresses[at]}`, 'initial-advertise-peer-urls': urlOf(at) }),
    });
    return { servers, links, stop: () => servers.stop().then(closeLinks) };
  } catch (error) {
    await closeLinks();
    throw error;
  }
}
