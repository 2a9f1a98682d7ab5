/**
 * A program that writes many leases of keys in etcd's format, so that its heap can be capped. It prints the number of
 * bytes.
 */
import { keyTtlLease } from '@quorate/state-machine/keyspace/leases';
import { conversionWarnings, etcdDatabaseOf } from '../../src/etcd-conversion/to-etcd.js';
import { IDS, sampleState } from './samples.js';

const state = sampleState(1, 0);
for (let lease = 1n; lease <= 250_000n; lease++) state.store.keyspace.leases.grant(keyTtlLease(lease, 1_000, 0));
const frozen = state.freeze();
conversionWarnings(frozen.store);
let bytes = 0;
for (const piece of etcdDatabaseOf(IDS, frozen)) bytes += piece.length;
process.stdout.write(`${bytes}`);
