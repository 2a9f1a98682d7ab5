/** Tests the options of open(): their effects, and which values are refused. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { StoreError } from '../../src/index.js';
import { memberSettings, type OpenOptions } from '../../src/member/arguments/options.js';

function settingsOf(options: Partial<OpenOptions>): ReturnType<typeof memberSettings> {
  return memberSettings({ dir: 'unused', ...options });
}

describe('open() options', () => {
  it('the heartbeat interval and election timeout are converted to Raft ticks', () => {
    for (let heartbeatMs = 5; heartbeatMs <= 120; heartbeatMs += 1) {
      const electionMs = 5 * heartbeatMs + 3;
      const { tickMs, heartbeatTicks, electionTicks } = settingsOf({ heartbeatMs, electionMs });
      assert.ok(Number.isSafeInteger(tickMs) && tickMs >= 1, `${tickMs} ms for ${heartbeatMs}`);
      assert.ok(heartbeatTicks >= 5);
      assert.ok(Math.abs(heartbeatTicks * tickMs - heartbeatMs) <= tickMs / 2);
      assert.ok(Math.abs(electionTicks * tickMs - electionMs) <= tickMs / 2);
    }
  });

  it('fractional, negative and non-finite numbers are rejected', () => {
    const numbers = ['heartbeatMs', 'electionMs', 'requestTimeoutMs', 'priority', 'historyRetentionRevisions'] as const;
    for (const name of numbers) {
      for (const value of [1000.5, Number.NaN, Number.POSITIVE_INFINITY, -1]) {
        assert.throws(
          () => settingsOf({ [name]: value }),
          (error) =>
            error instanceof StoreError &&
            error.message.includes(`${name} is`) &&
            error.message.includes('an integer from'),
          `${name}: ${value}`,
        );
      }
    }
  });

  it('values of the wrong type are rejected', () => {
    const dir = 'unused';
    const listen = '127.0.0.1:0';
    const cluster = { token: 't', members: [{ name: 'a', peerUrls: ['http://a:1'] }], state: 'new' };
    const wrong: readonly (readonly [string, unknown])[] = [
      ['dir is missing; expected a directory path', undefined],
      ['dir is missing', null],
      ['dir is missing', {}],
      ['dir is 5', { dir: 5 }],
      ["dir is ''", { dir: '' }],
      ["dir is 'a\\\\x00b'", { dir: 'a\0b' }],
      ['name is 5; expected a non-empty string', { dir, name: 5 }],
      ['peer is null', { dir, peer: null }],
      ['peer.listen is missing; expected host:port', { dir, peer: {} }],
      ["peer.listen is 'foo'; expected host:port or .* from 0 to 65535", { dir, peer: { listen: 'foo' } }],
      ["peer.listen is ':1'", { dir, peer: { listen: ':1' } }],
      ["peer.advertise is 'foo:0'; expected .* from 1 to 65535", { dir, peer: { listen, advertise: 'foo:0' } }],
      ["peer.alsoListen is 'foo:1'; expected a list", { dir, peer: { listen, alsoListen: 'foo:1' } }],
      ["peer.alsoListen\\[1] is 'foo'; expected host:port", { dir, peer: { listen, alsoListen: ['a:1', 'foo'] } }],
      ['clientAddress is 8888', { dir, clientAddress: 8888 }],
      ["awaitDisk is 'often'; expected one of: brief, never", { dir, awaitDisk: 'often' }],
      ["clientUrls is 'http://a:1'; expected a list", { dir, clientUrls: 'http://a:1' }],
      ["cluster is 'a'; expected an object", { dir, cluster: 'a' }],
      ['cluster.token is missing', { dir, cluster: { ...cluster, token: undefined } }],
      ["cluster.state is 'old'; expected one of: new, existing", { dir, cluster: { ...cluster, state: 'old' } }],
      ['cluster.members\\[0] is null', { dir, cluster: { ...cluster, members: [null] } }],
      ["forceNewCluster is 'no'; expected true or false", { dir, forceNewCluster: 'no' }],
      ['signal is {}; expected an AbortSignal', { dir, signal: {} }],
      ["join is 'a:1'; expected a function", { dir, join: 'a:1' }],
      ['trace is null', { dir, trace: null }],
      ['priority is 5n; expected an integer', { dir, priority: 5n }],
      ["unknown option 'electionMS'; did you mean electionMs\\?", { dir, electionMS: 1000 }],
      ["unknown option 'heartbeat'; did you mean heartbeatMs\\?", { dir, heartbeat: 100 }],
      ["peer: unknown option 'listn'; did you mean listen\\?", { dir, peer: { listn: listen } }],
      ["unknown option 'ttl'; allowed: dir, name", { dir, ttl: 1 }],
    ];
    for (const [message, options] of wrong) {
      assert.throws(() => memberSettings(options as OpenOptions), {
        name: 'StoreError',
        code: 'invalid-argument',
        outcome: 'invalid',
        message: new RegExp(`^${message}`),
      });
    }
    memberSettings({ dir, peer: { listen, advertise: '[::1]:1', alsoListen: ['a:1'] }, signal: AbortSignal.abort() });
  });

  it('unknown values for `reads` and `historyMode` are rejected', () => {
    const wrong = [{ reads: 'fast' }, { historyMode: 'never' }] as unknown as readonly Partial<OpenOptions>[];
    for (const options of wrong) {
      assert.throws(() => settingsOf(options), { name: 'StoreError', code: 'invalid-argument' });
    }
  });
});
