/** Describes the routes that inspect and change the cluster. */
import { CONSISTENCY } from './keys.js';
import {
  arrayOf,
  BOOLEAN,
  INTEGER,
  json,
  jsonBody,
  jsonErrors,
  mapOf,
  NUMBER,
  object,
  type Part,
  type Parts,
  parameter,
  ref,
  STRING,
  textErrors,
  textOrJson,
} from './schemas.js';

const MEMBER = parameter('path', 'member', STRING, "The member's name or id.");
const MEMBERS = arrayOf(ref('Member'));
const LOAD: Parts = { requests: NUMBER, bytes: NUMBER, milliseconds: NUMBER };
const CHECK_RESULT: Part = { ...STRING, description: 'One of equal, different and not-checked.' };
const ERRORS = jsonErrors('An error. After 504, the change may have been applied.');

export const CLUSTER_SCHEMAS: Parts = {
  Member: object({
    id: INTEGER,
    name: STRING,
    peerAddress: STRING,
    clientAddress: STRING,
    voter: BOOLEAN,
    promoteWhenCaughtUp: BOOLEAN,
    peerUrls: arrayOf(STRING),
    clientUrls: arrayOf(STRING),
  }),
  JoinResult: object({ clusterId: INTEGER, memberId: INTEGER, members: MEMBERS }),
  MemberStatus: object(
    {
      clusterId: INTEGER,
      id: INTEGER,
      name: STRING,
      role: { ...STRING, description: 'The role in Raft, such as leader, follower or learner.' },
      term: INTEGER,
      leaderId: { ...INTEGER, description: '0 without a leader.' },
      commitIndex: INTEGER,
      appliedIndex: INTEGER,
      lastIndex: INTEGER,
      firstIndex: INTEGER,
      persistedIndex: INTEGER,
      revision: INTEGER,
      compactRevision: INTEGER,
      keys: INTEGER,
      storeBytes: INTEGER,
      historyBytes: INTEGER,
      quotaBytes: INTEGER,
      alarms: arrayOf(object({ member: INTEGER, alarm: STRING })),
      leases: INTEGER,
      logBytes: INTEGER,
      snapshotIndex: INTEGER,
      members: MEMBERS,
      matchIndex: mapOf(INTEGER),
    },
    {
      release: { ...STRING, description: "The member's release of Quorate, such as 1.2.3." },
      lastTerm: INTEGER,
      clusterVersion: INTEGER,
      check: ref('CheckStatus'),
      forces: arrayOf(object({ timeMs: INTEGER, revision: INTEGER })),
      reachedAt: mapOf(STRING),
      backup: { type: 'object', description: 'BackupStatus in the API reference.' },
      fileDamage: { type: 'object', description: 'FileDamage in the API reference.' },
      slowSyncMs: NUMBER,
      commitStall: { type: 'object', description: 'See MemberStatus in the API reference.' },
      stuckFollowers: arrayOf(STRING),
      diskHang: object({ operation: STRING, milliseconds: NUMBER }),
      hasBackupEnded: BOOLEAN,
      expiringCertificates: arrayOf(object({ file: STRING, expireAt: STRING, isUrgent: BOOLEAN })),
      connectedTo: arrayOf(INTEGER),
      givesWay: STRING,
      lacksJoinAddress: BOOLEAN,
    },
  ),
  CheckStatus: object(
    {
      result: CHECK_RESULT,
      index: INTEGER,
      revision: INTEGER,
      dateMs: INTEGER,
      members: arrayOf(object({ id: INTEGER, name: STRING, result: CHECK_RESULT }, { hash: INTEGER })),
      differing: arrayOf(INTEGER),
    },
    { equalDateMs: INTEGER, witnesses: INTEGER, stopped: INTEGER },
  ),
  ClusterLoad: object({
    seconds: NUMBER,
    total: object(LOAD),
    members: arrayOf(object({ name: STRING }, { ...LOAD, problem: STRING })),
    callers: arrayOf(object({ address: STRING, ...LOAD }, { user: STRING })),
    methods: arrayOf(object({ method: STRING, ...LOAD })),
    prefixes: arrayOf(object({ prefix: STRING, ...LOAD })),
  }),
};

function responsesWith(result: Part): Parts {
  return { 200: json('The result.', result), ...ERRORS };
}

export const CLUSTER_OPERATIONS: Parts = {
  'GET /cluster/status': {
    operationId: 'getStatus',
    summary: "Read this member's view of the cluster",
    responses: responsesWith(ref('MemberStatus')),
  },
  'GET /cluster/revision': {
    operationId: 'getRevision',
    summary: 'Find the revision that was current at a time',
    parameters: [{ ...parameter('query', 'at', INTEGER, 'Milliseconds since 1970.'), required: true }],
    responses: responsesWith(object({ revision: INTEGER })),
  },
  'GET /cluster/top': {
    operationId: 'measureLoad',
    summary: 'Measure the load of all members',
    parameters: [
      parameter('query', 'seconds', { ...NUMBER, minimum: 0.1, maximum: 10 }, 'The duration. Default: 2.'),
      parameter('query', 'depth', { ...INTEGER, minimum: 1, maximum: 16 }, 'Segments of a key prefix. Default: 2.'),
    ],
    responses: responsesWith(ref('ClusterLoad')),
  },
  'GET /cluster/members': {
    operationId: 'listMembers',
    summary: 'List the members',
    parameters: [CONSISTENCY],
    responses: responsesWith(object({ members: MEMBERS, clusterId: INTEGER, revision: INTEGER })),
  },
  'POST /cluster/members': {
    operationId: 'addMember',
    summary: 'Add a learner',
    requestBody: jsonBody(
      object({ name: STRING, peerAddress: STRING }, { clientAddress: STRING, promoteWhenCaughtUp: BOOLEAN }),
    ),
    responses: responsesWith(ref('JoinResult')),
  },
  'DELETE /cluster/members/{member}': {
    operationId: 'removeMember',
    summary: 'Remove a member',
    parameters: [MEMBER, parameter('query', 'rejoin', BOOLEAN, 'Lets the member join again.')],
    responses: responsesWith(object({ removed: ref('Member') })),
  },
  'POST /cluster/members/{member}/promote': {
    operationId: 'promoteMember',
    summary: 'Make a learner a voter',
    parameters: [MEMBER],
    responses: responsesWith(object({ promoted: ref('Member') })),
  },
  'POST /cluster/transfer-leadership': {
    operationId: 'transferLeadership',
    summary: 'Transfer the leadership to the target, or to any other voter',
    requestBody: { ...jsonBody(object({}, { target: STRING })), required: false },
    responses: responsesWith(object({ leaderId: INTEGER })),
  },
  'POST /cluster/check': {
    operationId: 'checkData',
    summary: 'Compare the data of all members',
    responses: responsesWith(ref('CheckStatus')),
  },
  'POST /cluster/raise-revision': {
    operationId: 'raiseRevision',
    summary: 'Raise the revision, for a migration',
    requestBody: jsonBody(object({ above: INTEGER })),
    responses: responsesWith(object({ revision: INTEGER })),
  },
  'POST /cluster/rotate-token-key': {
    operationId: 'rotateTokenKey',
    summary: 'Invalidate all tokens',
    responses: responsesWith(object({ rotated: BOOLEAN })),
  },
  'POST /register-follower': {
    operationId: 'registerFollower',
    summary: 'Add a member that votes once it has caught up',
    parameters: [parameter('header', 'Quorate-Join-Token', STRING, "The cluster's join token.")],
    requestBody: jsonBody(object({ follower_id: STRING, follower_addr: STRING }, { client_addr: STRING })),
    responses: {
      200: textOrJson('JSON only with Accept: application/json.', ref('JoinResult')),
      ...textErrors('An error.'),
    },
  },
};
