/**
 * Runs the test cases of etcd-io/raft for quorums and configuration changes. They come with the Go module from which
 * tools/install-test-tools.sh builds etcd. ETCD_RAFT names a checkout to use instead. The output has the format of
 * etcd-io/raft.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { TOOLS } from '@quorate/testkit/common/tools';
import type { ConfigState, MemberId, SingleChange } from '../src/common/types.js';
import {
  applySimpleChange,
  ConfigChangeError,
  configMembers,
  describeConfig,
  EMPTY_CONFIG,
  enterJoint,
  isLearner,
  leaveJoint,
} from '../src/config/config-change.js';
import { committedIndex, type QuorumConfig, type VoteResult, voteResult } from '../src/config/quorum.js';
import { Progress } from '../src/tracking/progress.js';
import { type DataDrivenCase, parseDataDriven } from './support/data-driven.js';

/** The version that the installer's ETCD_VERSION requires. Change both together. */
const MODULE = join(TOOLS, 'cache/go/modules/go.etcd.io/raft/v3@v3.7.0');
const isRequired = process.env['CI'] === 'true' && process.platform === 'linux';
const checkout = process.env['ETCD_RAFT'] ?? (isRequired || existsSync(MODULE) ? MODULE : undefined);

/** Runs every test case file in a directory, each with a new test harness. */
function runFolder(name: string, createHarness: () => (testCase: DataDrivenCase) => string): void {
  if (checkout === undefined) {
    it(
      name,
      { skip: 'etcd-io/raft is not installed: run tools/install-test-tools.sh, which needs Go' },
      () => undefined,
    );
    return;
  }
  // A full checkout keeps the test cases in a `testdata` subfolder. Also accept a copy of the cases without that
  // subfolder.
  const testdata = join(checkout, name, 'testdata');
  const folder = existsSync(testdata) ? testdata : join(checkout, name);
  const files = readdirSync(folder).toSorted();
  assert.ok(files.length > 0, `no files in ${name}`);
  for (const file of files) {
    it(`${name}/${file}`, () => {
      const run = createHarness();
      const cases = parseDataDriven(readFileSync(join(folder, file), 'utf8'));
      assert.ok(cases.length > 0, 'no cases');
      for (const testCase of cases) {
        assert.equal(run(testCase), testCase.expected, `${file}:${testCase.line}`);
      }
    });
  }
}

interface QuorumCase {
  readonly config: QuorumConfig;
  readonly joint: boolean;
  /** Each voter's vote or match index, as written in the test file. Voters that have not responded are absent. */
  readonly said: ReadonlyMap<MemberId, string>;
}

/**
 * Parses a quorum test case. Its arguments `cfg` and `cfgj` are the two voter sets of a joint configuration. Another
 * argument lists one vote or index per voter: first for the voters in `cfg`, then for those only in `cfgj`.
 */
function readQuorumCase({ args, command, input }: DataDrivenCase): QuorumCase {
  assert.equal(input, '', 'quorum cases have no input');
  const valuesName = command === 'vote' ? 'votes' : 'idx';
  for (const name of args.keys()) assert.ok(['cfg', 'cfgj', valuesName].includes(name), `unknown argument ${name}`);
  const ids = (name: string): MemberId[] => {
    const list = args.get(name) ?? [];
    if (name === 'cfgj' && list.length === 1 && list[0] === 'zero') return [];
    const members = list.map(Number);
    for (const member of members) assert.ok(Number.isSafeInteger(member) && member > 0, `member ${member}`);
    return members;
  };
  const config = { voters: ids('cfg'), votersOutgoing: ids('cfgj') };
  const voters = new Set([...config.voters, ...config.votersOutgoing]);
  const values = args.get(valuesName) ?? [];
  assert.equal(values.length, voters.size, 'one value for each voter');
  const said = new Map([...voters].map((member, place) => [member, values[place] ?? '_'] as const));
  for (const [member, value] of said) if (value === '_') said.delete(member);
  return { config, joint: args.has('cfgj'), said };
}

/**
 * Draws a bar chart of the voters' indexes. A bar's length is the number of voters with a lower index. A missing index
 * is shown as `?`.
 */
function describeMatches(voters: readonly MemberId[], matches: ReadonlyMap<MemberId, number>): string {
  if (voters.length === 0) return '<empty majority quorum>';
  const width = voters.length;
  const matchOf = (member: MemberId): number => matches.get(member) ?? 0;
  const lines = voters
    .toSorted((a, b) => a - b)
    .map((member) => {
      const bar = voters.filter((other) => matchOf(other) < matchOf(member)).length;
      const picture = matches.has(member) ? `${'x'.repeat(bar)}>${' '.repeat(width - bar)}` : `?${' '.repeat(width)}`;
      return `${picture} ${String(matchOf(member)).padStart(5)}    (id=${member})\n`;
    });
  return `${' '.repeat(width)}    idx\n${lines.join('')}`;
}

function swapped(config: QuorumConfig): QuorumConfig {
  return { voters: config.votersOutgoing, votersOutgoing: config.voters };
}

function runCommitted(testCase: DataDrivenCase): string {
  const { config, joint, said } = readQuorumCase(testCase);
  const matches = new Map([...said].map(([member, value]) => [member, Number(value)] as const));
  const matchOf = (member: MemberId): number => matches.get(member) ?? 0;
  const committed = committedIndex(config, matchOf);
  assert.equal(committedIndex(swapped(config), matchOf), committed, 'the halves are alike');
  if (!joint) {
    assert.equal(committedIndex({ voters: config.voters, votersOutgoing: config.voters }, matchOf), committed);
    // Check that a voter behind the commit index does not affect the result: reset that voter's index to 0 and expect
    // the same result.
    for (const voter of config.voters.filter((member) => matchOf(member) < committed)) {
      assert.equal(
        committedIndex(config, (member) => (member === voter ? 0 : matchOf(member))),
        committed,
      );
    }
  }
  const voters = [...new Set([...config.voters, ...config.votersOutgoing])];
  return `${describeMatches(voters, matches)}${committed === Number.POSITIVE_INFINITY ? '∞' : committed}\n`;
}

const VOTES: Readonly<Record<string, boolean>> = { y: true, n: false };
const VOTE_RESULTS: Readonly<Record<VoteResult, string>> = { won: 'VoteWon', lost: 'VoteLost', pending: 'VotePending' };

function runVote(testCase: DataDrivenCase): string {
  const { config, said } = readQuorumCase(testCase);
  for (const value of said.values()) assert.ok(value in VOTES, `unknown vote ${value}`);
  const voteOf = (member: MemberId): boolean | undefined => VOTES[said.get(member) ?? '_'];
  const result = voteResult(config, voteOf);
  assert.equal(voteResult(swapped(config), voteOf), result, 'the halves are alike');
  return `${VOTE_RESULTS[result]}\n`;
}

function runQuorum(testCase: DataDrivenCase): string {
  switch (testCase.command) {
    case 'committed':
      return runCommitted(testCase);
    case 'vote':
      return runVote(testCase);
    default:
      return assert.fail(`line ${testCase.line}: unknown command ${testCase.command}`);
  }
}

const CHANGE_TYPES: Readonly<Record<string, SingleChange['type']>> = {
  v: 'add-voter',
  l: 'add-learner',
  r: 'remove',
  u: 'update',
};

function readChanges(input: string): SingleChange[] {
  return input
    .split(/\s+/u)
    .filter((word) => word !== '')
    .map((word) => {
      const type = CHANGE_TYPES[word.charAt(0)];
      assert.ok(type !== undefined && /^\d+$/u.test(word.slice(1)), `unknown change ${word}`);
      return { type, member: Number(word.slice(1)) };
    });
}

/**
 * Mimics the Changer type of etcd-io/raft. Holds a configuration and each member's replication progress, which is
 * created when the member is added.
 */
class ConfigChangeHarness {
  #config = EMPTY_CONFIG;
  #progress = new Map<MemberId, Progress>();
  /**
   * Number of commands run so far. Like etcd's test, this test uses the count as the last log index, at which a new
   * Progress starts.
   */
  #lastIndex = 0;

  run(testCase: DataDrivenCase): string {
    const changes = readChanges(testCase.input);
    try {
      this.#config = this.#next(testCase, changes);
    } catch (error) {
      if (!(error instanceof ConfigChangeError)) throw error;
      return `${error.message}\n`;
    } finally {
      this.#lastIndex++;
    }
    this.#track(Math.max(this.#lastIndex - 1, 1));
    const members = [...this.#progress].map(([member, progress]) => `${member}: ${progress.describe()}\n`);
    return `${describeConfig(this.#config)}\n${members.join('')}`;
  }

  #next({ command, args, line }: DataDrivenCase, changes: readonly SingleChange[]): ConfigState {
    for (const name of args.keys()) {
      assert.ok(command === 'enter-joint' && name === 'autoleave', `line ${line}: unknown argument ${name}`);
    }
    switch (command) {
      case 'simple':
        return applySimpleChange(this.#config, changes);
      case 'enter-joint':
        return enterJoint(this.#config, args.get('autoleave')?.[0] === 'true', changes);
      case 'leave-joint':
        assert.equal(changes.length, 0, 'leave-joint takes no changes');
        return leaveJoint(this.#config);
      default:
        return assert.fail(`line ${line}: unknown command ${command}`);
    }
  }

  #track(next: number): void {
    const tracked = new Map<MemberId, Progress>();
    for (const member of configMembers(this.#config)) {
      const learner = isLearner(this.#config, member);
      const options = { next, match: 0, learner, inflightMessagesMax: 10, inflightBytesMax: Number.POSITIVE_INFINITY };
      const progress = this.#progress.get(member) ?? new Progress(options);
      progress.learner = learner;
      tracked.set(member, progress);
    }
    this.#progress = tracked;
  }
}

describe('conformance: quorum', () => runFolder('quorum', () => runQuorum));

describe('conformance: configuration changes', () => {
  runFolder('confchange', () => {
    const harness = new ConfigChangeHarness();
    return (testCase) => harness.run(testCase);
  });
});

const fieldsOf = (testCase: DataDrivenCase): unknown[] => [
  testCase.line,
  testCase.command,
  Object.fromEntries(testCase.args),
  testCase.input,
  testCase.expected,
];

const onlyCase = (text: string): DataDrivenCase => parseDataDriven(text)[0] ?? assert.fail('no case');

describe('conformance test harness', () => {
  it('the harness parses commands, arguments, input and expected output from a test file', () => {
    const text =
      '# note\nfirst a=(1, 2) b=c bare\nx y\nz\n----\nout\n\nsecond\n----\n----\none\n\ntwo\n----\n----\n\nthird\n----\n';
    assert.deepEqual(parseDataDriven(text).map(fieldsOf), [
      [2, 'first', { a: ['1', '2'], b: ['c'], bare: [] }, 'x y\nz', 'out\n'],
      [8, 'second', {}, '', 'one\n\ntwo\n'],
      [17, 'third', {}, '', ''],
    ]);
  });

  it('an unknown command in a test file causes a failure', () => {
    assert.throws(() => runQuorum(onlyCase('elect cfg=(1)\n----\n')), /unknown command elect/);
    assert.throws(() => runQuorum(onlyCase('vote cfg=(1) votes=(x)\n----\n')), /unknown vote x/);
    assert.throws(() => runQuorum(onlyCase('vote cfg=(1) idx=(1)\n----\n')), /unknown argument idx/);
    assert.throws(() => runQuorum(onlyCase('vote cfg=(1,2) votes=(y)\n----\n')), /one value for each voter/);
    assert.throws(() => new ConfigChangeHarness().run(onlyCase('promote\nv1\n----\n')), /unknown command promote/);
    assert.throws(() => new ConfigChangeHarness().run(onlyCase('simple\nx1\n----\n')), /unknown change x1/);
    assert.throws(() => parseDataDriven('vote cfg=(1\n----\n'), /do not parse/);
    assert.throws(() => parseDataDriven('vote cfg=(1)\n'), /no ----/);
    assert.throws(() => parseDataDriven('vote\n----\n----\nout\n'), /not closed/);
  });
});
