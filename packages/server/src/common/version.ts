/** Quorate's own version, and the etcd version that Quorate is compatible with. */
import { existsSync, readFileSync } from 'node:fs';

/**
 * Reads the version from the nearest package.json above this file. The path cannot be hard-coded, because it differs between the bundled
 * and the unbundled build.
 */
function packageVersion(): string {
  let folder = new URL('..', import.meta.url);
  while (!existsSync(new URL('package.json', folder))) {
    const above = new URL('..', folder);
    if (above.href === folder.href) throw new Error('the program has lost its package.json');
    folder = above;
  }
  const { version } = JSON.parse(readFileSync(new URL('package.json', folder), 'utf8')) as { readonly version: string };
  return version;
}

export const QUORATE_VERSION: string = packageVersion();
/** Version of etcd whose API is served. */
export const ETCD_VERSION = '3.7.1';
/** The reported cluster and storage version: etcd's major and minor version, with the patch number set to 0. */
export const ETCD_CLUSTER_VERSION = '3.7.0';

/** Body of `/version`: etcd's three fields, which its clients read, and Quorate's own version. */
export const VERSION_BODY: Readonly<Record<string, string>> = {
  etcdserver: ETCD_VERSION,
  etcdcluster: ETCD_CLUSTER_VERSION,
  storage: ETCD_CLUSTER_VERSION,
  quorate: QUORATE_VERSION,
};
