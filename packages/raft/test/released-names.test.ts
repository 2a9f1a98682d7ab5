import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as testing from '../src/testing/index.js';

/** The build fails if one of these types is missing. */
export type Types = [testing.Cluster, testing.ClusterOptions, testing.Disk];

test('@quorate/raft/testing still exports the names from release 0.1.0', () => {
  assert.equal(testing.Cluster, testing.RaftCluster);
});
