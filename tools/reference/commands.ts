/** Reads the commands of `quorate` from the program that parses them. */
import { programOf } from '@quorate/cli/program';
import type { Command } from 'commander';

export interface CommandHelp {
  /** The words that call the command, such as `quorate member add`. */
  readonly path: string;
  readonly command: Command;
  /** What `--help` prints after the options: examples and remarks. */
  readonly epilogue: string;
  /** The whole help of a command that parses its own arguments. Empty for the others. */
  readonly ownHelp: string;
}

function noServer(): never {
  throw new Error('help needs no server');
}

/** Returns the program and all its commands, each before its subcommands. */
export async function readCommands(): Promise<readonly CommandHelp[]> {
  let printed = '';
  const print = (text: string): void => {
    printed += text;
  };
  const program = programOf({ env: {}, out: print, err: print }, noServer, () => {});

  const found: CommandHelp[] = [];
  const visit = async (command: Command, words: readonly string[]): Promise<void> => {
    const hasOwnHelp = !command
      .createHelp()
      .visibleOptions(command)
      .some(({ long }) => long === '--help');

    printed = '';
    if (hasOwnHelp) await program.parseAsync([...words, '--help'], { from: 'user' });
    else command.outputHelp();
    const epilogue = hasOwnHelp ? '' : printed.slice(command.helpInformation().length).trim();
    found.push({ path: ['quorate', ...words].join(' '), command, epilogue, ownHelp: hasOwnHelp ? printed.trim() : '' });
    for (const next of command.commands) await visit(next, [...words, next.name()]);
  };

  await visit(program, []);
  return found;
}
