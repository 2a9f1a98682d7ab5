/** Converts between etcd's snapshots and Quorate's backups. */

export { convertToEtcd } from './convert.js';
export { type EtcdBackup, etcdDatabaseIn, openEtcdBackup, spoolEtcdBackup, type Viewing } from './etcd-backup.js';
export { etcdDatabaseOf } from './to-etcd.js';
