/** `quorate completion`: generates completion scripts for bash, zsh and fish from the command definitions. */
import type { Command } from 'commander';

export const SHELLS = ['bash', 'zsh', 'fish'] as const;

export type Shell = (typeof SHELLS)[number];

interface CompletionLevel {
  /** The subcommand typed so far, such as `member add`. Empty at the top level. */
  readonly path: string;
  readonly words: readonly { readonly word: string; readonly about: string }[];
}

function entriesOf(command: Command, path: readonly string[] = []): readonly CompletionLevel[] {
  const options = command.options
    .filter(({ hidden, long }) => !hidden && long !== undefined)
    .map(({ long, description }) => ({ word: long ?? '', about: description }));
  const subcommands = command.commands.map((one) => ({ word: one.name(), about: one.description() }));
  const help = { word: '--help', about: 'print help' };
  return [
    { path: path.join(' '), words: [...subcommands, ...options, help] },
    ...command.commands.flatMap((one) => entriesOf(one, [...path, one.name()])),
  ];
}

function shellQuote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Generates the shell functions that list completions for the subcommand before the cursor. Shared by bash and zsh. */
function wordsFunction(entries: readonly CompletionLevel[]): string {
  const cases = entries.map(
    ({ path, words }) => `    ${shellQuote(path)}) echo ${shellQuote(words.map(({ word }) => word).join(' '))} ;;`,
  );
  return `_quorate_words() {
  case "$1" in
${cases.join('\n')}
  esac
}

_quorate_path() {
  local path='' word
  for word in "$@"; do
    case "$word" in -*) continue ;; esac
    if [ -n "$(_quorate_words "\${path:+$path }$word")" ]; then path="\${path:+$path }$word"; else break; fi
  done
  echo "$path"
}`;
}

const BASH = `_quorate() {
  local path
  path="$(_quorate_path "\${COMP_WORDS[@]:1:COMP_CWORD-1}")"
  mapfile -t COMPREPLY < <(compgen -W "$(_quorate_words "$path")" -- "\${COMP_WORDS[COMP_CWORD]}")
}
complete -o default -F _quorate quorate`;

const ZSH = `_quorate() {
  local path_words
  path_words="$(_quorate_path "\${(@)words[2,CURRENT-1]}")"
  compadd -- \${=$(_quorate_words "$path_words")}
}
compdef _quorate quorate`;

function fishScript(entries: readonly CompletionLevel[]): string {
  const lines = entries.flatMap(({ path, words }) => {
    const before = path.split(' ').filter((word) => word !== '');
    const isHere =
      before.length === 0
        ? '__fish_use_subcommand'
        : before.map((word) => `__fish_seen_subcommand_from ${word}`).join('; and ');
    return words.map(({ word, about }) => {
      const what = word.startsWith('--') ? `-l ${word.slice(2)}` : `-f -a ${word}`;
      return `complete -c quorate -n ${shellQuote(isHere)} ${what} -d ${shellQuote(about.split('\n')[0] ?? '')}`;
    });
  });
  return lines.join('\n');
}

/** Returns the script for a shell. */
export function completionFor(program: Command, shell: Shell): string {
  const entries = entriesOf(program);
  if (shell === 'fish') return `${fishScript(entries)}\n`;
  return `${wordsFunction(entries)}\n\n${shell === 'bash' ? BASH : ZSH}\n`;
}
