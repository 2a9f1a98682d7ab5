/** Quorate's own version, and the etcd version that Quorate is compatible with. */

/** Quorate's version. */
// A bundled application has no package.json to read this number from. A test compares the two.
export const QUORATE_VERSION: string = '0.17.0';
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
