/** A program that builds the settings or a member as release 0.5.0 declared them must still compile and run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Cluster, type Member, type MemberDoor, openStandalone } from '@quorate/replica';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import { parseConfig } from '../../src/config/parse.js';
import { type Config, withDefaults } from '../../src/config/settings.js';
import { createLog } from '../../src/startup/log.js';
import { startServer } from '../../src/startup/serve.js';

const CONFIG =
  'addressRequestsPerSecond advertiseAddress auditLog authToken authTokenTtlMs awaitDisk bodyBytesMax clusterVersionMax connectionsMax debug electionTimeoutMs expect heartbeatIntervalMs hosts joinToken joinTokenProof keyBytesMax keysMax logFormat logLevel origins passwordBytesMin peerTlsAllowedHosts peerTlsAllowedNames peerTlsCaFile peerTlsCertFile peerTlsCrlFile peerTlsKeyFile peerTlsPlain quotaBytes raftAddress raftAdvertiseAddress raftJoinAddresses raftLeader raftNodeId raftStoreDir raftTimeoutMs rejoin removeAbsentAfterMs requestTimeoutMs requestsMax rootCertificate rootPassword segmentBytes serverAddress shutdownTimeoutMs snapshotLogBytesMin tlsAllowedHosts tlsAuto tlsCaFile tlsCertFile tlsCipherSuites tlsClientCertAuth tlsCrlFile tlsDir tlsKeyFile tlsMaxVersion tlsMinVersion tlsPlain ui uiColor uiFrameAncestors uiName userLeasesMax userRequestsPerSecond valueBytesMax';
const CLUSTER = 'add add join members promote remove status transferLeadership update';
const DOOR =
  'canWatch countRenewal execute hasLeader hash header isCurrentLeader isLearner onLeaderChange onStop put quota read rights snapshot store timeMs watch';

type Words<Text extends string, Found = never> = Text extends `${infer Word} ${infer Rest}`
  ? Words<Rest, Found | Word>
  : Found | Text;
type Only<Whole, Names extends string> = Pick<Whole, Words<Names> & keyof Whole>;

/** The compiler refuses the result where a later release has added a required member. */
function only<Whole extends object, Names extends string>(whole: Whole, names: Names): Only<Whole, Names> {
  const entries = names.split(' ').map((name) => {
    const value = whole[name as keyof Whole];
    return [name, typeof value === 'function' ? value.bind(whole) : value];
  });
  return Object.fromEntries(entries) as Only<Whole, Names>;
}

test('startServer() accepts config and member objects written for release 0.5.0', async (t) => {
  const parsed = parseConfig({
    flags: { serverAddress: '127.0.0.1:0', debug: 'true' },
    env: {},
    readFile: () => undefined,
  });
  assert.ok(parsed.ok);
  const config: Config = only(parsed.config, CONFIG);
  assert.deepEqual(withDefaults(config), parsed.config);

  const store = openStandalone();
  const cluster: Cluster = only(store.cluster, CLUSTER);
  const releasedDoor: Only<MemberDoor, typeof DOOR> = store.door;
  const door: MemberDoor = releasedDoor;
  const member: Member = { ...only(store, 'kv stopped metrics ready close'), cluster, door };
  const open = (): Promise<Member> => Promise.resolve(member);
  const log = createLog({ level: 'silent', format: 'json' });
  const server = await startServer(config, { log, openMember: open, openStandalone: open });
  t.after(() => server.close());
  assert.equal(await new PageClient(`http://${server.address}/ui/`).outcome('session'), '200');
  assert.equal((await fetch(`http://${server.address}/cluster/check`, { method: 'POST' })).status, 501);
});
