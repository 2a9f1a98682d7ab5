/**
 * A block of the manual is a program that people paste into a shell without `set -e`, and paste again when they are
 * unsure. So a failed line must stop its block, a failed block must stop its procedure, and a second paste
 * must lose nothing.
 */
import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { moveAdvice } from '@quorate/cli/etcd-command/move-advice';
import { type ProcessCluster, shareOf } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Page } from '../common/example-cluster.js';
import { startCluster } from '../common/support.js';
import { DEPLOY, ROOT } from '../deploy/tools.js';
import { FILLED_IN, OF_MOVE_ADVICE } from './advice.js';
import { adviceIn, blocksIn, findAdvice, findBlocks, mayDestroy } from './blocks.js';
import { PROCEDURES } from './procedures.js';
import { Reader } from './reader.js';

/** Single commands whose whole purpose is to replace something, with what they replace. */
const ON_PURPOSE = new Map([
  ['quorate get --raw logo > logo.png', 'a copy of a key that the store still has'],
  ['etcdctl snapshot save etcd-snapshot.db', 'a copy of data that etcd still has'],
  ['quorate import everything.jsonl', 'the keys of the file'],
  ['quorate export -e old:2379 | quorate import -e new:2379', 'the keys of the source'],
  ["etcdctl get --prefix '' -w json | quorate import", 'the keys of the source'],
  ['consul kv export | quorate import', 'the keys of the source'],
]);

/** One block for each way to lose data, and what the reader must report. */
const UNSAFE = [
  ['openssl rand -hex 32 > new.txt', /second paste, it loses the contents of home\/new.txt/],
  ['cp -r node_modules/quorate/deploy .', /it loses the contents of home\/deploy/],
  ['quorate snapshot save - > new.db', /second paste, if "quorate snapshot save -" fails, it loses/],
  ['(set -C; quorate export cache/ > new.jsonl)\nquorate del --prefix cache/', /fails, it goes on with: quorate del/],
  ['quorate export config/ --offline backup.db | quorate import', /it overwrites a newer value/],
  ['quorate undo --prefix config/ --revision 1207 --yes', /it overwrites a newer value/],
  ['quorate serve --env-file node1.env & echo $! > node1.pid', /pid file of a running member/],
  ['kill $(cat node3.pid); wait\nmv node3 node3.old', /it moves node3 while its member runs/],
  ['mv data node1', /it moves data into the directory node1/],
  ['systemctl stop etcd && mv "$DATA" "$DATA.$(date +%s)" && mkdir "$DATA"\nmv node1 "node1.$(date +%s)"', /it takes/],
  ['helm rollback quorate', /second paste, it loses the contents of kubernetes\/values/],
  ['kubectl delete pvc data-quorate-2', /second paste, it loses the contents of kubernetes\/pvc/],
  ['until quorate ls; do sleep 1; done; rm -f nothing', /it waits without a limit/],
  ['kubectl delete pod quorate-0', /it waits without a limit/],
  ['rsync --delete data/ node1/', /does not know the program rsync/],
] as const;

// The stand-ins need a newer bash than that of macOS, and some blocks need GNU's `mv`.
const skip = (process.platform !== 'linux' && 'needs Linux') || skipWithout('etcdctl');

describe("pasting the manual's commands", { skip }, () => {
  let cluster: ProcessCluster;
  let folder: string;
  let reader: Reader;

  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-pasted-'));
    const env = { QUORATE_BACKUP_URL: `file://${folder}/uploads`, QUORATE_BACKUP_KEY_FILE: 'none' };
    mkdirSync(path.join(folder, 'uploads'));
    // `quorate check` needs a second member.
    cluster = await startCluster({ size: 2, env });
    reader = await Reader.create(folder, cluster.member('node1'));
  });
  after(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  const ofManual = findBlocks(ROOT);
  const ofMessages = [...new Set(FILLED_IN.values())]
    .filter((commands) => !ofManual.some((block) => block.commands === commands))
    .map((commands) => ({ place: 'a message', commands, functions: '' }));
  const blocks = [...ofManual, ...ofMessages];
  const checked = blocks.filter(({ commands }) => !ON_PURPOSE.has(commands));
  // Every block is pasted twice. Failures take two more pastes for each command, so only a share gets them.
  const withFailures = shareOf(checked);
  for (const block of checked) {
    const hasFailures = withFailures.includes(block);
    it(`${block.place} loses nothing: ${block.commands.slice(0, 50).split('\n')[0]}`, async () => {
      assert.deepEqual(await reader.lossesOf(block, { hasFailures }), []);
    });
  }

  it('every exception is still in the manual', () => {
    const missing = [...ON_PURPOSE.keys()].filter((one) => !blocks.some(({ commands }) => commands === one));
    assert.deepEqual(missing, []);
  });

  it('advice.ts has every command that a message prints', () => {
    assert.deepEqual(findAdvice(ROOT), [...FILLED_IN.keys(), ...OF_MOVE_ADVICE].toSorted());
  });

  it("a command is found in a message's sentence, on a line of its own, and in an array of words", () => {
    for (const source of ["'To start afresh, run `rm -r data`'", "'Run:\\n  rm -r data\\n'", "['rm', '-r', data]"]) {
      assert.deepEqual(adviceIn(source), ['rm -r data'], source);
    }
  });

  it("a message loses nothing: the commands that quorate-etcd prints when it finds etcd's data", async () => {
    const { root } = reader.machine;
    const listed = ['a', 'b'].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
    reader.machine.enter('lost');
    const advice = moveAdvice({ dir: `${root}/var/lib/refused`, database: '', name: 'a', token: 'first', listed });
    // Quorate has written this test's snapshot, so it needs the flag that is the default for a file of etcd.
    const commands = advice.replaceAll(root, '').replace(' --name=', ' --bump-revision=0 --name=');
    assert.deepEqual(await reader.lossesOf({ commands, functions: '' }), []);
  });

  for (const [commands, loss] of UNSAFE) {
    it(`an unsafe block is found and reported: ${commands.split('\n')[0]}`, async () => {
      assert.ok(mayDestroy(commands));
      assert.match((await reader.lossesOf({ commands, functions: '' })).join('\n'), loss);
    });
  }

  it('commands are also found in a sentence, a plain block, a comment and the notes of the chart', () => {
    const command = 'kubectl get pods > pods.txt';
    for (const [file, text] of [
      ['page.md', `Run \`${command}\`.`],
      ['page.md', `\`\`\`\n${command}\n\`\`\``],
      ['compose.yaml', `# Lists the pods: ${command}`],
      ['NOTES.txt', `The pods:\n\n  ${command}`],
    ] as const) {
      assert.equal(blocksIn(file, text)[0]?.commands, command, text);
    }
  });

  for (const [title, procedure] of PROCEDURES) {
    it(`a procedure destroys nothing after a failed block, or after its end: ${title}`, async () => {
      assert.deepEqual(await reader.lossesOfProcedure(procedure), []);
    });
  }

  it('an unsafe procedure is found and reported', async () => {
    const blocks = ['(set -C; quorate export cache/ > cache.jsonl)', 'rm -r node1/former-data'];
    const losses = await reader.lossesOfProcedure({ world: 'running', blocks, safeguards: [/export/], danger: /^rm/ });
    assert.deepEqual(losses, [
      'after the end, it runs: rm -r node1/former-data',
      'if "quorate export cache/" fails, it runs: rm -r node1/former-data',
    ]);
  });

  for (const title of ['the move from etcd', 'the move under kubeadm']) {
    it(`a procedure refuses the snapshot of an earlier attempt: ${title}`, async () => {
      const { blocks = [], functions = '' } = PROCEDURES.get(title) ?? {};
      const { machine } = reader;
      machine.enter('lost');
      copyFileSync(path.join(folder, 'backup.db'), path.join(machine.root, 'var/lib/etcd-move/move.db'));
      assert.equal((await quorate(['put', 'since', 'the attempt', '-e', cluster.member('node1').address])).code, 0);

      const { output } = machine.paste({ commands: blocks.join('\n'), functions });
      assert.match(output, /move\.db exists already[^]*older than step 2/);
      for (const name of ['etcd', 'infra1']) {
        assert.ok(existsSync(path.join(machine.root, 'var/lib', name, 'wal/1.log')));
      }
    });
  }

  for (const system of [undefined, 'systemd'] as const) {
    it(`the kept files of an earlier repair survive the steps for the next: ${system ?? 'the example'}`, () => {
      const page = new Page('emergencies/member-differs');
      const commands = [1, 4].map((step) => page.commands('After a repair', step, system)).join('\n');
      reader.machine.enter('repaired_twice');
      const before = reader.machine.files();
      reader.machine.paste({ commands, functions: '' });
      assert.deepEqual(reader.machine.files(), before);
    });
  }

  it('a failed restart under systemd does not leave --force-new-cluster behind', () => {
    const { machine } = reader;
    const commands = new Page('emergencies/lost-majority').commands('Force one member', 2, 'systemd');
    machine.enter('survivor');
    machine.change('make_members_real');
    const { calls, hasSucceeded } = machine.paste({ commands, functions: '' }, 'systemctl restart quorate');

    assert.ok(calls.includes('systemctl restart quorate') && !hasSucceeded);
    assert.ok(!existsSync(path.join(machine.root, 'run/systemd/system/quorate.service.d/force.conf')));
  });

  it('the settings for S3 stay as comments when the backup goes to a share', () => {
    const file = path.join(reader.machine.root, 'etc/quorate/backup.env');
    reader.machine.enter('stopped');
    copyFileSync(path.join(DEPLOY, 'systemd/backup.env'), file);
    const lines = (): string[] => readFileSync(file, 'utf8').split('\n');
    const before = lines();
    reader.machine.paste({ commands: new Page('backup').commands('With systemd', 3), functions: '' });

    assert.deepEqual(
      before.filter((line) => !lines().includes(line) && !lines().includes(`#${line}`)),
      [],
    );
    assert.deepEqual(
      lines().filter((line) => /^\w+_(?:URL|S3_)/.test(line)),
      ['QUORATE_BACKUP_URL=file:///mnt/quorate-backup/cluster'],
    );
  });

  it('repeating the settings of the backup does not take back QUORATE_RESTORE=required', () => {
    const block = { commands: new Page('backup').commands('Turn it on', 2), functions: '' };
    const file = path.join(reader.machine.root, 'home', 'node1.env');
    reader.machine.enter('lost');
    reader.machine.paste(block);
    appendFileSync(file, 'QUORATE_RESTORE=required\n');
    reader.machine.paste(block);
    assert.deepEqual(readFileSync(file, 'utf8').match(/(?<=QUORATE_RESTORE=).*/g), ['if-empty', 'required']);
  });
});
