/** Writes docs/reference/command-line.md, and the report of all commands and flags. */
import { settings } from '@quorate/server/config';
import type { Argument, Command, Option } from 'commander';
import type { CommandHelp } from './commands.js';
import { etcdFlagLines } from './etcd-flags.js';
import { anchorOf, code, codeBlock, paragraphs, prose, table } from './markdown.js';
import { reportOf } from './report.js';

const SETTING_FLAGS: ReadonlySet<string | undefined> = new Set(Object.values(settings).map(({ flag }) => `--${flag}`));

/** The two lines that the help of every command with a time repeats. The page has them once. */
const TIME_FORMATS = /^Time formats: .*\nTimes are .*$/m;

export function commandLineBlock([program, ...all]: readonly CommandHelp[]): string {
  if (program === undefined) return '';
  const commands = all.filter(({ command }) => command.commands.length === 0);

  // The options of more than a third of the commands are explained once.
  const lines = commands.flatMap(({ command }) => linesOf(command));
  const common = [...new Set(lines)].filter((line) => lines.filter((one) => one === line).length > commands.length / 3);
  const sections = commands.map((help) => {
    const shared = linesOf(help.command).filter((line) => common.includes(line));
    return sectionOf(help, shared.length > common.length / 2 ? common : []);
  });
  const times = commands.map(({ epilogue }) => TIME_FORMATS.exec(epilogue)?.[0]).find((text) => text !== undefined);

  return paragraphs(
    table(['command', 'description'], program.command.commands.map(indexRowOf)),
    '## Global options',
    table(
      HEAD,
      program.command
        .createHelp()
        .visibleOptions(program.command)
        .map((option) => rowOf(program.command, option)),
    ),
    epilogueOf(program.epilogue),
    '## Common options',
    "A row in a command's own table replaces the common option of that name.",
    table(
      HEAD,
      common.map((line) => line.split('\t')),
    ),
    '## Times',
    prose(times ?? ''),
    ...sections,
  );
}

const HEAD = ['argument or option', 'description'];

/** Returns the rows of a command's options, each as one string so that rows can be compared. */
function linesOf(command: Command): readonly string[] {
  return optionsOf(command).map((option) => rowOf(command, option).join('\t'));
}

/** A command hides the options that it accepts only to explain its refusal. */
function optionsOf(command: Command): readonly Option[] {
  return command.options.filter(({ hidden }) => !hidden);
}

function link(label: string, heading: string): string {
  return `[${code(label)}](#${anchorOf(heading)})`;
}

/** Returns a command's row in the list of commands. Subcommands share the row of their parent. */
function indexRowOf(command: Command): readonly string[] {
  const path = `quorate ${command.name()}`;
  const subcommands = command.commands.map((one) => link(one.name(), `${path} ${one.name()}`));
  return [subcommands.length === 0 ? link(path, path) : `${code(path)} ${subcommands.join(', ')}`, summaryOf(command)];
}

function summaryOf(command: Command): string {
  return prose(command.description().replace(/(?<=\.)\s+[A-Z][^]*/, ''));
}

function rowOf(command: Command, option: Option): readonly string[] {
  const text = `${command.createHelp().optionDescription(option)}${option.mandatory ? ' (required)' : ''}`;
  return [
    code(option.flags),
    prose(text).replaceAll(
      /\[([A-Z_, ]+)\]/g,
      (_, names: string) => `(environment: ${names.split(', ').map(code).join(', ')})`,
    ),
  ];
}

function termOf(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

function sectionOf({ path, command, epilogue, ownHelp }: CommandHelp, common: readonly string[]): string {
  if (ownHelp !== '') return paragraphs(`## ${path}`, codeBlock('text', ownHelp));

  // Other commands have flags of their own that are spelled like a setting's, such as --tls-dir.
  const hasSettings = path === 'quorate serve';
  const described = command.registeredArguments.map((one) => [
    code(termOf(one)),
    prose(command.createHelp().argumentDescription(one)),
  ]);
  const options = optionsOf(command)
    .filter(({ long }) => !hasSettings || !SETTING_FLAGS.has(long))
    .map((option) => rowOf(command, option));

  return paragraphs(
    `## ${path}`,
    // The usage of a command without arguments would only repeat the heading.
    described.length === 0 ? '' : codeBlock('text', `${path} ${command.usage()}`),
    prose(command.description()),
    table(HEAD, [
      ...described.filter(([, text]) => text !== ''),
      ...options.filter((row) => !common.includes(row.join('\t'))),
    ]),
    commonNoteOf(command, common),
    hasSettings ? 'Takes a flag for each [setting](settings.md).' : '',
    epilogueOf(epilogue.replace(TIME_FORMATS, 'See the [formats of times](#times).')),
  );
}

function commonNoteOf(command: Command, common: readonly string[]): string {
  if (common.length === 0) return '';
  const own = optionsOf(command).map(({ flags }) => code(flags));
  const missing = common.map((line) => line.split('\t')[0] ?? '').filter((flags) => !own.includes(flags));
  return `Takes the [common options](#common-options)${missing.length === 0 ? '' : `, except ${missing.join(', ')}`}.`;
}

/** Turns indented lines into code, and leaves the other lines as prose. */
function epilogueOf(epilogue: string): string {
  const parts = epilogue.split(/((?:^ {2}.*\n?)+)/m).map((part, at) => {
    if (at % 2 === 0) return prose(part.replace(/^Examples?:$/m, '').trim());
    return codeBlock('sh', part.replaceAll(/^ {2}/gm, '').trimEnd());
  });
  return paragraphs(...parts);
}

export function flagsReport(commands: readonly CommandHelp[]): string {
  const lines = commands.flatMap(({ path, command, ownHelp }) => [
    `${path}: ${['command', ...command.registeredArguments.map(termOf)].join(' ')}`,
    ...optionsOf(command).flatMap(({ short, long, flags }) =>
      [short, long].flatMap((flag) => (flag === undefined ? [] : `${path} ${flag}: ${flags}`)),
    ),
    ...[...ownHelp.matchAll(/^ {2}(--[\w-]+)(?: \S+)?/gm)].map(([all, flag]) => `${path} ${flag}: ${all.trim()}`),
  ]);
  return reportOf('Commands and flags', [...lines, ...etcdFlagLines()]);
}
