/**
 * Runs Debian's etcdctl against three-member clusters of Quorate and etcd with the same flags. Output and exit codes
 * must match, except for ids, addresses, times and sizes.
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { freePorts, STEADY_FLAGS } from '@quorate/testkit';
import { findTool, optionalTool } from '@quorate/testkit/common/tools';
import { comparable, etcdctl, type Printed, RunningCommand } from './support/etcdctl.js';
import { ForeignSystem } from './support/systems.js';

/** Command arguments, or a function that builds them for the server under test (etcd or Quorate). */
type Arguments = readonly string[] | ((system: ForeignSystem) => readonly string[]);

interface Step {
  readonly args: Arguments;
  readonly stdin?: string;
  /** Whether to sort the lines of the output, because etcd and Quorate order them differently. */
  readonly isSorted?: boolean;
  readonly endpoints?: (system: ForeignSystem) => string;
}

function words(line: string): Step {
  return { args: line.split(' ') };
}

/** Number of large values. Together they exceed a gRPC client's default limit on message size. */
const LARGE_VALUES = 6;

/** Ports at which nobody listens. */
const [VACANT, OTHER_VACANT, THIRD_VACANT] = await freePorts(3);

/** Returns a table's lines in sorted order, with member names and numbers masked. */
function tableLines(text: string): string[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => line.replace(/m\d:client/, 'M').replaceAll(/, \d+/g, ', N'))
    .toSorted();
}

function snapshotFile(system: ForeignSystem): string {
  return path.join(system.folder, 'snapshot.db');
}

function tools(t: TestContext): boolean {
  return optionalTool(t, 'etcd') && optionalTool(t, 'etcdctl');
}

function shown(system: ForeignSystem, printed: Printed, isSorted = false): object {
  const lines = (text: string): string[] => {
    const all = comparable(system, text).split('\n');
    return isSorted ? all.toSorted() : all;
  };
  return { exitCode: printed.exitCode, stdout: lines(printed.stdout), stderr: lines(printed.stderr) };
}

async function untilTold(system: ForeignSystem, watch: RunningCommand, key: string): Promise<void> {
  while (!watch.stdout.includes(`${key}\n`)) await etcdctl(system, ['put', key, '"value"']);
}

function txn(...parts: readonly string[]): Step {
  return { args: ['txn'], stdin: `${parts.join('\n\n')}\n\n` };
}

function revisionOf(json: string): number {
  return (JSON.parse(json) as { readonly header: { readonly revision: number } }).header.revision;
}

describe('etcdctl', () => {
  let systems: readonly ForeignSystem[] = [];

  before(async () => {
    if (findTool('etcd') === undefined || findTool('etcdctl') === undefined) return;
    systems = await Promise.all([
      ForeignSystem.start('etcd', { size: 3, flags: STEADY_FLAGS }),
      ForeignSystem.start('quorate', { size: 3, flags: STEADY_FLAGS }),
    ]);
  });
  after(() => Promise.all(systems.map((system) => system.stop())));

  /**
   * Runs the steps in order against etcd and against Quorate, and asserts that the outputs match. Returns Quorate's
   * output.
   */
  async function same(...steps: readonly Step[]): Promise<string> {
    let last = '';
    for (const step of steps) {
      const outputs = await Promise.all(
        systems.map(async (system) => {
          const { args, stdin = '', isSorted = false, endpoints = ({ endpoints: all }) => all } = step;
          const list = typeof args === 'function' ? args(system) : args;
          // etcdctl picks any member, and a member answers some commands from its own state.
          await system.caughtUp();
          const printed = await etcdctl(system, list, { stdin, endpoints: endpoints(system) });
          last = printed.stdout;
          return { args: comparable(system, list.join(' ')), ...shown(system, printed, isSorted) };
        }),
      );
      assert.deepEqual(outputs[1], outputs[0]);
    }
    return last;
  }

  async function sameLines(lines: readonly string[]): Promise<void> {
    await same(...lines.map(words));
  }

  it('puts, gets and deletes keys', async (t) => {
    if (!tools(t)) return;
    await sameLines([
      'put k1 one',
      'put k1 two --prev-kv',
      'put k2 three -w json',
      'put k3 four',
      'put k3 --ignore-value',
      'put k3 five --ignore-lease',
      'put missing --ignore-value',
      'put k9 x --lease=1234',
      'get k1',
      'get k1 -w json',
      'get k1 -w fields',
      'get k1 --hex',
      'get none',
      'get k --prefix',
      'get k --prefix --keys-only',
      'get k --prefix --print-value-only',
      'get k --prefix --limit=2',
      'get k --prefix --order=DESCEND --sort-by=MODIFY',
      'get k --prefix --order=ASCEND --sort-by=VALUE',
      'get k1 k3',
      'get k2 --from-key',
      'get k1 --rev=2',
      'get k1 --rev=1000',
      'get k1 --consistency=s',
      'get --prefix= k -w json --limit=1',
      'del k1 --prev-kv',
      'del k1',
      'del k2 k3',
      'del k --prefix -w json',
      'get  --prefix',
    ]);
  });

  it('receives get and watch responses that are many megabytes in size', async (t) => {
    if (!tools(t)) return;
    const value = 'x'.repeat(1_000_000);
    const from = revisionOf(await same(words('put large/0 first -w json')));
    for (let index = 1; index <= LARGE_VALUES; index += 1) {
      for (const system of systems) {
        const { exitCode } = await etcdctl(system, ['put', `large/${index}`], { stdin: value });
        assert.equal(exitCode, 0);
      }
    }
    await sameLines(['get large/ --prefix']);
    for (const system of systems) {
      const watch = new RunningCommand(system, ['watch', 'large/', '--prefix', `--rev=${from}`]);
      await watch.lines(3 * (LARGE_VALUES + 1));
      assert.ok((await watch.end()).stdout.length > LARGE_VALUES * value.length);
    }
    await sameLines(['del large/ --prefix']);
  });

  it('runs transactions', async (t) => {
    if (!tools(t)) return;
    await same(
      txn('create("t1") = "0"', 'put t1 one\nget t1', 'get t1'),
      txn('create("t1") = "0"', 'put t1 two', 'get t1\nget none'),
      txn('value("t1") = "one"\nversion("t1") > "0"', 'del t1 --prev-kv\nput t2 x', 'get t1'),
      txn('mod("t2") > "1000"', 'get t2', 'put t2 y --prev-kv'),
      txn('', 'put t2 z\nput t2 w', ''),
      txn('', 'get t2', ''),
      { ...txn('version("t2") = "2"', 'get t2', ''), args: ['txn', '-w', 'json'] },
    );
  });

  it('compacts the history', async (t) => {
    if (!tools(t)) return;
    await sameLines([
      'put c 1',
      'put c 2',
      'compaction 5',
      'compaction 5',
      'compaction 100000',
      'compaction 6 --physical',
      'get c --rev=3',
      'get c --rev=6 -w fields',
      'watch c --rev=3',
    ]);
  });

  it('watches keys for changes', async (t) => {
    if (!tools(t)) return;
    const watches: readonly (readonly string[])[] = [
      ['watch', 'w', '--prefix'],
      ['watch', 'w1', '--prev-kv'],
      ['watch', 'w1', 'w3', '-w', 'json'],
      ['watch', 'w', '--prefix', '-w', 'fields'],
    ];
    // Start the watches at an earlier revision, so that a slow start cannot miss events.
    const from = revisionOf(await same(words('put before w -w json'))) + 1;
    const writes = ['put w1 a', 'put w2 b', 'put w1 c', 'del w1', 'put w1 last'];
    // This pattern matches the end of the last event as plain text, as JSON and as fields.
    const lastEvent = /\nlast\n|"bGFzdA==".*\n|"last"\n"Lease".*\n/;
    await sameLines(writes);
    for (const system of systems) await system.caughtUp();
    for (const watch of watches) {
      const running = systems.map((system) => new RunningCommand(system, [...watch, `--rev=${from}`]));
      await Promise.all(running.map((one) => one.printed(lastEvent)));
      const outputs = await Promise.all(running.map((one) => one.end()));
      const [etcd, quorate] = systems.map((system, i) => shown(system, outputs[i] as Printed));
      assert.deepEqual(quorate, etcd, watch.join(' '));
    }
  });

  it('watches interactively, and runs a command for each event', async (t) => {
    if (!tools(t)) return;
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const watch = new RunningCommand(system, ['watch', '-i']);
        watch.write('watch i1\n');
        watch.write('watch i2 -- printenv ETCD_WATCH_EVENT_TYPE ETCD_WATCH_KEY ETCD_WATCH_VALUE\n');
        // etcdctl does not report when a watch starts, so keep writing until the watch prints an event.
        await untilTold(system, watch, 'i1');
        await untilTold(system, watch, 'i2');
        // The value and printenv's lines follow the key. The last of them has the value in a second pair of quotes.
        await watch.printed(/^"\\"value\\""\n/m);
        const { stdout } = await watch.end();
        return new Set(stdout.split('\n'));
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
  });

  it('grants, renews, shows and revokes leases', async (t) => {
    if (!tools(t)) return;
    const leases = new Map<ForeignSystem, string>();
    // Send the commands to the leader, because an etcd 3.4 follower can give inconsistent responses. A follower lists
    // leases from local state, but asks the leader for the attached keys.
    const leaders = new Map<ForeignSystem, string>();
    for (const system of systems) {
      const { endpoint } = await system.leader();
      leaders.set(system, endpoint);
      const { stdout } = await etcdctl(system, ['lease', 'grant', '500'], { endpoints: endpoint });
      const [, id = ''] = /^lease ([0-9a-f]+) granted with TTL\(500s\)$/m.exec(stdout) ?? [];
      assert.notEqual(id, '', stdout);
      leases.set(system, id);
    }
    const of = (...args: readonly string[]): Step => ({
      args: (system) => args.map((word) => word.replace('LEASE', leases.get(system) ?? '')),
      endpoints: (system) => leaders.get(system) ?? '',
    });
    const masked = async (step: Step): Promise<void> => {
      const outputs = await Promise.all(
        systems.map(async (system) => {
          const args = typeof step.args === 'function' ? step.args(system) : step.args;
          const { stdout } = await etcdctl(system, args, { endpoints: leaders.get(system) ?? '' });
          return (
            comparable(system, stdout)
              .replaceAll(leases.get(system) ?? '', 'HEX')
              .replace(/remaining\(4[5-9]\ds\)/, 'remaining(N)')
              // Sort the keys, because etcd returns them in random map order.
              .replace(/keys\(\[(.+)\]\)/, (_, keys: string) => `keys(${keys.split(' ').toSorted().join(' ')})`)
          );
        }),
      );
      assert.equal(outputs[1], outputs[0]);
    };
    await same(of('put', 'l1', 'x', '--lease=LEASE'), of('put', 'l2', 'y', '--lease=LEASE'));
    await masked(of('lease', 'list'));
    await masked(of('lease', 'timetolive', 'LEASE'));
    await masked(of('lease', 'timetolive', 'LEASE', '--keys'));
    await masked(of('lease', 'keep-alive', '--once', 'LEASE'));
    await same(words('get l --prefix'));
    await masked(of('lease', 'revoke', 'LEASE'));
    await same(words('get l --prefix'));
    await masked(of('lease', 'timetolive', 'LEASE'));
    await same(
      of('lease', 'revoke', 'LEASE'),
      of('lease', 'keep-alive', '--once', '123456789abcdef'),
      of('lease', 'list'),
    );
    await same(words('lease grant x'), words('lease grant 9000000001'));
  });

  it('waits for a lock until its holder releases it', async (t) => {
    if (!tools(t)) return;
    await same(words('lock one echo held'), words('lock one sh -c exit'));
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const first = new RunningCommand(system, ['lock', 'mutex', '--ttl=10']);
        await first.lines(1);
        const second = new RunningCommand(system, ['lock', 'mutex', 'echo', 'second']);
        // Poll until the second client's key exists, which shows that the client is waiting for the lock.
        for (;;) {
          const { stdout } = await etcdctl(system, ['get', 'mutex/', '--prefix', '--keys-only']);
          if (stdout.split('\n').filter((line) => line.startsWith('mutex/')).length === 2) break;
        }
        assert.equal(second.stdout, '');
        const held = await first.end('SIGTERM');
        const then = await second.ended();
        const left = await etcdctl(system, ['get', 'mutex/', '--prefix']);
        return [held, then, left].map((printed) => shown(system, { ...printed, stderr: '' }));
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
  });

  it('observes an election, and sees the next candidate take over', async (t) => {
    if (!tools(t)) return;
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const first = new RunningCommand(system, ['elect', 'post', 'first']);
        await first.lines(2);
        const observer = new RunningCommand(system, ['elect', '-l', 'post']);
        await observer.lines(2);
        const second = new RunningCommand(system, ['elect', 'post', 'second']);
        for (;;) {
          const { stdout } = await etcdctl(system, ['get', 'post/', '--prefix', '--print-value-only']);
          if (stdout.includes('second')) break;
        }
        assert.equal(second.stdout, '');
        const resigned = await first.end();
        await second.lines(2);
        await observer.lines(4);
        const printed = [resigned, await observer.end(), await second.end()];
        return printed.map((one) => shown(system, { ...one, stderr: '' }));
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
  });

  it('shows endpoint status, health and hashes', async (t) => {
    if (!tools(t)) return;
    for (const args of [
      ['endpoint', 'status'],
      ['endpoint', 'status', '-w', 'table'],
      ['endpoint', 'health'],
      ['endpoint', 'hashkv'],
      ['endpoint', 'health', '--cluster'],
    ]) {
      const outputs = await Promise.all(
        systems.map(async (system) => {
          const { exitCode, stdout, stderr } = await etcdctl(system, args);
          const table = comparable(system, stdout + stderr)
            // Mask short hashes too. The pattern that masks ids matches only 8 to 16 digits.
            .replaceAll(/, (?:HEX|\d+)$/gm, ', HASH')
            .replaceAll(/[-+]{3,}/g, '---')
            .replaceAll(/ {2,}/g, ' ')
            .replaceAll(/\| \d+ /g, '| N ');
          return { exitCode, lines: tableLines(table) };
        }),
      );
      assert.deepEqual(outputs[1], outputs[0], args.join(' '));
    }
    // Members with the same data have the same hash.
    for (const system of systems) {
      await system.caughtUp();
      const { stdout } = await etcdctl(system, ['endpoint', 'hashkv']);
      assert.equal(new Set([...stdout.matchAll(/, (\d+)$/gm)].map(([, hash]) => hash)).size, 1, stdout);
    }
    await same({ ...words('endpoint health --command-timeout=100ms'), endpoints: () => `127.0.0.1:${VACANT}` });
  });

  it('saves a snapshot', async (t) => {
    if (!tools(t)) return;
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const endpoints = system.members[0]?.endpoint ?? '';
        const { exitCode, stdout } = await etcdctl(system, ['snapshot', 'save', snapshotFile(system)], { endpoints });
        assert.ok(statSync(snapshotFile(system)).size > 0);
        return { exitCode, stdout: comparable(system, stdout) };
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
  });

  it('runs the alarm list, alarm disarm and defrag commands', async (t) => {
    if (!tools(t)) return;
    await same(words('alarm list'), words('alarm disarm'), words('defrag'));
  });

  it('adds, updates, promotes and removes members', async (t) => {
    if (!tools(t)) return;
    const added = new Map<ForeignSystem, string>();
    const list: Step = { ...words('member list'), isSorted: true };
    await same(list, words('member add m1 --peer-urls=nonsense'));
    await same({ args: (system) => ['member', 'add', 'm9', `--peer-urls=${system.members[0]?.peerUrl}`] });
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const printed = await etcdctl(system, [
          'member',
          'add',
          'learner',
          '--learner',
          `--peer-urls=http://127.0.0.1:${VACANT}`,
        ]);
        const [, id = ''] = /^Member +([0-9a-f]+) added/.exec(printed.stdout) ?? [];
        added.set(system, id);
        // Sort the members in ETCD_INITIAL_CLUSTER, because etcd and Quorate list them in different orders.
        const text = printed.stdout.replace(/^ETCD_INITIAL_CLUSTER="(.*)"$/m, (_, all: string) =>
          all.split(',').toSorted().join(','),
        );
        return shown(system, { ...printed, stdout: text });
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
    const of = (...args: readonly string[]): Step => ({
      args: (system) => args.map((word) => word.replace('MEMBER', added.get(system) ?? '')),
      isSorted: true,
    });
    await same(
      list,
      words(`member add another --learner --peer-urls=http://127.0.0.1:${OTHER_VACANT}`),
      // This comparison avoids two quirks of etcd 3.4:
      // - `member promote` is left out, because etcd may retry it until the timeout.
      // - `member list` never directly follows `member update`, because etcd would then show a learner as a voter.
      of('member', 'update', 'MEMBER', `--peer-urls=http://127.0.0.1:${THIRD_VACANT}`),
      of('member', 'remove', 'MEMBER'),
      of('member', 'remove', 'MEMBER'),
      of('member', 'update', 'MEMBER', `--peer-urls=http://127.0.0.1:${THIRD_VACANT}`),
      list,
      words('member remove nonsense'),
    );
  });

  it('transfers leadership with move-leader', async (t) => {
    if (!tools(t)) return;
    const outputs = await Promise.all(
      systems.map(async (system) => {
        const leader = await system.leader();
        const [follower] = system.members.filter((member) => member !== leader);
        const target = (await follower?.status())?.header?.memberId ?? 0n;
        const toFollower = await etcdctl(system, ['move-leader', target.toString(16)], {
          endpoints: follower?.endpoint ?? '',
        });
        const toNobody = await etcdctl(system, ['move-leader', 'abcdef123456']);
        const moved = await etcdctl(system, ['move-leader', target.toString(16)]);
        assert.equal(await system.leader(), follower);
        return [toFollower, toNobody, moved].map((printed) => {
          const text = { ...printed, stderr: printed.stderr.replaceAll(follower?.endpoint ?? '', 'FOLLOWER') };
          return shown(system, text);
        });
      }),
    );
    assert.deepEqual(outputs[1], outputs[0]);
  });
});
