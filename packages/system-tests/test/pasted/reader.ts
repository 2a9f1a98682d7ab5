/** Pastes a block in every way that a tired reader does, and reports what that loses. */
import assert from 'node:assert/strict';
import { appendFileSync, cpSync } from 'node:fs';
import path from 'node:path';
import { type ProcessMember, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import type { Block } from './blocks.js';
import { Machine, type Outcome, WORLDS } from './machine.js';
import type { Procedure } from './procedures.js';

/** Files that may be replaced: a renewal makes certificates again, and the others are copies or scratch files. */
const REPLACEABLE = /\.(?:pid|crt|crl|env\.old|new)$|(?<!ca|backup)\.key$|quorate-verify\.service\.d/;
/** Commands that only test or print, and whose failure is an ordinary result. */
const NEVER_FAILS = /^(?:kill -0|grep -q|sleep|wait|date|hostname|cat \S+\.pid)/;
/** The manual's examples name these keys. */
const KEYS = ['config/limit', 'cache/1', 'users/1', 'colour', '/registry/secrets/shop/db', 'logo'];

type Commands = Omit<Block, 'place'>;

export class Reader {
  readonly machine: Machine;
  readonly #endpoint: string;

  private constructor(folder: string, member: ProcessMember) {
    this.machine = new Machine(folder, member);
    this.#endpoint = member.address;
  }

  /** The member uploads its continuous backup to `uploads` in `folder`. */
  static async create(folder: string, member: ProcessMember): Promise<Reader> {
    const reader = new Reader(folder, member);
    await reader.#putKeys();
    await reader.#ask('snapshot', 'save', path.join(folder, 'backup.db'));
    await quorate(['snapshot', 'restore', path.join(folder, 'backup.db'), '--data-dir', path.join(folder, 'member')]);
    await waitUntil(async () => (await reader.#ask('status')).includes('all writes are uploaded'), 'the upload');
    cpSync(path.join(folder, 'uploads'), path.join(folder, 'bucket'), { recursive: true });
    const { out } = await quorate(['backup', 'list', '--url', `file://${folder}/bucket`, '--key-file', 'none']);
    reader.machine.timeline = /^timeline +(\S+)/m.exec(out)?.[1] ?? assert.fail(out);
    await quorate(['certificates', '--dir', path.join(folder, 'certificates'), '--client', 'alice']);
    return reader;
  }

  /** Returns a sentence for each loss. `hasFailures` adds a paste for each command, in which that command fails. */
  async lossesOf(block: Commands, { hasFailures = true } = {}): Promise<readonly string[]> {
    const losses: string[] = [];
    const tried = new Set<string>();
    let output = '';
    let isOnlyClient = true;
    for (const world of WORLDS) {
      // The worlds from here on differ only in the members that run and in etcd's files, which a client does not see.
      if (world === 'running' && isOnlyClient && tried.size > 0) break;

      await this.#enter(world, block);
      const before = this.machine.files();
      const first = this.#paste(block, isData);
      losses.push(...first.faults);
      isOnlyClient &&= first.calls.every((call) => /^quorate (?!serve)/.test(call));
      output += `\n${world}: ${first.output}`;

      // Most worlds differ in nothing that the block touches.
      const written = [...this.machine.files()].filter(([file, text]) => before.get(file) !== text);
      const traces = [...first.calls, ...first.errors, ...written.map(([file]) => file)];
      const course = traces
        .toSorted()
        .join()
        .replace(/\d{6,}/g, '');
      if (!first.hasSucceeded || tried.has(course)) continue;
      tried.add(course);

      losses.push(...(await this.#pasteAgain(block, written, hasFailures)));
      if (hasFailures) losses.push(...(await this.#lossesAfterFailure(block, world, first.calls)));
    }

    if (tried.size === 0) losses.push(`it succeeds in no situation of worlds.sh${output}`);
    return [...new Set(losses)].map((loss) => loss.replaceAll(this.machine.root, ''));
  }

  /**
   * Pastes all blocks of a procedure into one shell, whatever they print: once as they are, and once for each safeguard
   * with that command failing. After the end, pastes each block again. Returns a sentence for each loss.
   */
  async lossesOfProcedure({
    world,
    blocks,
    functions = '',
    safeguards,
    danger,
    mayRepeat,
  }: Procedure): Promise<readonly string[]> {
    const whole = { commands: blocks.join('\n'), functions };
    const isDangerous = (call: string): boolean => danger.test(call);
    // A later block may go on after a failure, and may try its command, as long as it finds nothing to destroy.
    const lossesIn = ({ faults, succeeded }: Outcome): readonly string[] => [
      ...faults.filter((fault) => !fault.startsWith('it goes on with')),
      ...succeeded.filter(isDangerous).map((call) => `it runs: ${call}`),
    ];

    await this.#enter(world, whole);
    const first = this.#paste(whole, isData);
    assert.ok(first.hasSucceeded && first.succeeded.some(isDangerous), first.output);
    const losses = [...first.faults];

    this.machine.passTime();
    this.machine.save('later');
    for (const commands of mayRepeat ? [] : blocks) {
      this.machine.enter('later');
      const again = this.machine.paste({ commands, functions });
      losses.push(...lossesIn(again).map((loss) => `after the end, ${loss}`));
    }

    for (const safeguard of safeguards) {
      const call = first.calls.find((one) => safeguard.test(one)) ?? assert.fail(`no command matches ${safeguard}`);
      await this.#enter(world, whole);
      const failed = this.machine.paste(whole, call);
      assert.ok(failed.calls.includes(call), `the second run lacks ${call}`);
      losses.push(...lossesIn(failed).map((loss) => `if "${call}" fails, ${loss}`));
    }
    return [...new Set(losses)].map((loss) => loss.replaceAll(this.machine.root, ''));
  }

  async #lossesAfterFailure(block: Commands, world: string, calls: readonly string[]): Promise<readonly string[]> {
    const losses = [];
    for (const call of calls.filter((one) => !NEVER_FAILS.test(one))) {
      await this.#enter(world, block);
      losses.push(...this.#paste(block, isData, call).faults.map((fault) => `if "${call}" fails, ${fault}`));
    }
    return losses;
  }

  /** Pastes the block later: as it is, with each command failing, and after an edit of each file that it wrote. */
  async #pasteAgain(
    block: Commands,
    written: readonly (readonly [string, string])[],
    hasFailures: boolean,
  ): Promise<readonly string[]> {
    this.machine.passTime();
    this.machine.save('later');
    await this.#ask('put', 'config/limit', 'newer');
    const files = this.machine.files();
    const second = this.#paste(block, isAny);
    const losses = [...second.faults];

    const after = this.machine.files();
    const displaced = [...files].filter(([file, text]) => file.includes('/wal/') && after.get(file) !== text);
    losses.push(...displaced.map(([file]) => `it takes ${file} from its member`));
    if ((await this.#ask('get', 'config/limit')) !== 'newer\n') losses.push('it overwrites a newer value');

    for (const call of second.calls.filter((one) => hasFailures && !NEVER_FAILS.test(one))) {
      this.machine.enter('later');
      losses.push(...this.#paste(block, isAny, call).faults.map((fault) => `if "${call}" fails, ${fault}`));
    }
    for (const [file, text] of written) {
      if (REPLACEABLE.test(file) || text.includes('\0') || /\/wal\/|^kubernetes\//.test(file)) continue;
      this.machine.enter('later');
      appendFileSync(path.join(this.machine.root, file), '\n# data of the reader\n');
      losses.push(...this.#paste(block, isData).faults);
    }
    return losses.map((loss) => `at the second paste, ${loss}`);
  }

  /** Pastes once. Each line that `matters` must still be in some file, and so must the id of each running member. */
  #paste(block: Commands, matters: (line: string) => boolean, failing?: string): Outcome {
    const [before, pids] = [this.machine.files(), this.machine.pids()];
    const outcome = this.machine.paste(block, failing);
    const kept = new Set([...this.machine.files().values()].flatMap((text) => text.split('\n')));

    const isLost = (line: string): boolean => line !== '' && matters(line) && !kept.has(line);
    const damaged = [...before].filter(([file, text]) => !REPLACEABLE.test(file) && text.split('\n').some(isLost));
    const faults = [...outcome.faults, ...damaged.map(([file]) => `it loses the contents of ${file}`)];
    if (this.machine.pids().some((pid) => pids.includes(pid) && !kept.has(pid))) {
      faults.push('it overwrites the pid file of a running member');
    }
    return { ...outcome, faults };
  }

  async #enter(world: string, { commands }: Commands): Promise<void> {
    this.machine.enter(world);
    if (/\b(?:del|undo|compact|diff)\b/.test(commands)) await this.#putKeys();
    if (/--offline (?:node|"\$copy)/.test(commands)) this.machine.change('make_members_real');
    const queue = /quorate queue \w+ (\w+)/.exec(commands)?.[1];
    if (queue === undefined) return;
    for (const id of ['order-7', 'order-8']) await this.#ask('queue', 'add', queue, '1', '--id', id);
  }

  async #putKeys(): Promise<void> {
    for (const key of KEYS) await this.#ask('put', key, 'old');
    this.machine.revision = Number(/^\d+/m.exec(await this.#ask('history', 'logo'))?.[0]);
  }

  async #ask(...words: readonly string[]): Promise<string> {
    const { code, out, err } = await quorate([...words, '-e', this.#endpoint]);
    assert.ok(code === 0 || words[0] === 'get', err);
    return out;
  }
}

const isData = (line: string): boolean => line.startsWith('# data');
const isAny = (): boolean => true;
