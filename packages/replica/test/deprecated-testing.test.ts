/** Tests that `@quorate/replica/testing` has the values and types of release 0.1.0. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as testing from '@quorate/replica/testing';

/** The build fails if one of these types is missing. */
export type Types = [
  testing.AddMemberOptions,
  testing.ChannelFaults,
  testing.ConditionOptions,
  testing.ContractClock,
  testing.ContractCluster,
  testing.ContractDisk,
  testing.ContractMember,
  testing.DiskOperation,
  testing.EtcdServersOptions,
  testing.LinearizabilityCheck,
  testing.HttpCall,
  testing.HttpResult,
  testing.MemoryDiskOptions,
  testing.MemoryEndpointOptions,
  testing.MemoryNetworkOptions,
  testing.MemoryNetworkStats,
  testing.ModelEvent,
  testing.ModelValue,
  testing.RecordedOperation,
  testing.RecordedKind,
  testing.RecordedOutcome,
  testing.ProcessClusterOptions,
  testing.ProcessExit,
  testing.ProcessMemberOptions,
  testing.ReceivedFrame,
  testing.WorkloadOptions,
];

const VALUES =
  `CONDITION_TIMEOUT_MS ConditionTimeout EtcdServers MemoryDisk MemoryEndpoint MemoryNetwork ProcessCluster ProcessMember
  StoreModel Workload clockContract comparable diskContract freePorts hasWritten historyLines httpCall networkContract randomContract
  showEvent showModelEvent waitUntil`.split(/\s+/);

test('@quorate/replica/testing exports the 22 values of release 0.1.0, and no others', () => {
  assert.deepEqual(Object.keys(testing).toSorted(), VALUES);
});
