/** Finds the manual's commands that may delete, move or overwrite something. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

export interface Block {
  /** The file and the line. */
  readonly place: string;
  readonly commands: string;
  /** The shell functions that the block's page defines. */
  readonly functions: string;
}

/** `make reference` copies the help of every command into this page. Each line of its examples stands alone. */
const HELP = 'docs/reference/command-line.md';
const FILE_PROGRAMS = 'rm|rmdir|mv|cp|ln|install|tee|dd|truncate|shred|rsync|unzip|mkfs\\S*';
const PROGRAMS = `quorate|etcdctl|etcdutl|kubectl|helm|docker|systemctl|openssl|sed|tar|${FILE_PROGRAMS}`;
/** Tells a command from other text, outside a block that is marked as shell. */
const COMMAND = `(?:\\(set -C; )?(?:${PROGRAMS}) \\S+ `;

const MAY_DESTROY = [
  new RegExp(`(?:^|[;&|({]|\\b(?:do|then|else|sudo|xargs))\\s*(?:${FILE_PROGRAMS}) `, 'm'),
  /(?<![>&=-])>(?![>&]|\s*\/dev\/null)/,
  /\bexample (?:create|start|stop|restart) /,
  /\bsed\b.* (?:-\w*i|--in-place)|\btar -?\w*[xc]\w*f|\bfind .*-delete|\b(?:curl|openssl) .* -(?:o|O|out) /,
  /\b(?:kubectl|helm|docker)\b.* (?:delete|replace|rollback|uninstall|rm|prune|down)\b/,
  /(?:quorate|etcdctl|etcdutl|\$TOOL) (?:\S+ )?(?:del|delete|remove|import|undo|compact|save|convert|restore|prune)\b/,
];

const FENCE = /^( *)```(\w*)\n([^]*?)^\1```/gm;
const FUNCTION = /^\w+\(\) \{(?:.*\}$|\n[^]*?^\})/gm;

export function mayDestroy(commands: string): boolean {
  const code = commands.replace(/(?:^|\s)# .*/gm, '');
  return MAY_DESTROY.some((pattern) => pattern.test(code));
}

function filesIn(root: string, folder: string): string[] {
  return readdirSync(path.join(root, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => `${folder}/${name}`)
    .filter((file) => statSync(path.join(root, file)).isFile());
}

/** Returns the commands in the product's messages, as the source spells them. findBlocks() has those of the help. */
export function findAdvice(root: string): readonly string[] {
  const help = readFileSync(path.join(root, HELP), 'utf8');
  const found = readdirSync(path.join(root, 'packages'))
    .filter((name) => name !== 'testkit' && existsSync(path.join(root, 'packages', name, 'src')))
    .flatMap((name) => filesIn(root, `packages/${name}/src`))
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) =>
      adviceIn(readFileSync(path.join(root, file), 'utf8')).filter(
        (command) => !(file.endsWith('program.ts') && help.includes(command)),
      ),
    );
  return [...new Set(found)].toSorted();
}

/** A command is a part of a string, or an array of words that starts with a program. */
export function adviceIn(source: string): readonly string[] {
  const code = source
    .replace(/^\s*(?:\/\/|\/?\*|import ).*/gm, '')
    .replace(new RegExp(`\\['(?:${PROGRAMS})', .*?\\]`, 'g'), (words) => `'${words.replace(/[[\]',]/g, '')}'`);
  const command = new RegExp(`(?:(?<=['"\`(]|: |&& |run |\\\\n *)(?:${PROGRAMS})|\\bquorate) [^'"\`\\\\\\n)]+`, 'g');
  return (code.match(command) ?? []).map((one) => one.trim()).filter(mayDestroy);
}

export function findBlocks(root: string): readonly Block[] {
  const pages = filesIn(root, 'docs').filter((file) => file.endsWith('.md') && !file.startsWith('docs/internals/'));

  return ['README.md', 'CHANGELOG.md', ...pages, ...filesIn(root, 'deploy')]
    .flatMap((file) => blocksIn(file, readFileSync(path.join(root, file), 'utf8')))
    .filter(({ commands }) => mayDestroy(commands));
}

export function blocksIn(file: string, text: string): readonly Block[] {
  const functions = (text.match(FUNCTION) ?? []).join('\n');
  const found = file.endsWith('.md') ? [...fenced(text, file === HELP), ...inline(text)] : commented(text);
  return found.map(([offset, commands]) => ({
    place: `${file}:${text.slice(0, offset).split('\n').length}`,
    commands,
    functions,
  }));
}

type Found = readonly [offset: number, commands: string];

function fenced(text: string, isEachLineAlone: boolean): Found[] {
  return [...text.matchAll(FENCE)].flatMap(({ index, 1: indent, 2: language = '', 3: body = '' }) => {
    const commands = body.replace(new RegExp(`^${indent}`, 'gm'), '').trim();
    const isShell = /^(?:sh|bash|shell|console)$/.test(language);
    if (!isShell && !(language === '' && new RegExp(`^${COMMAND}`).test(commands))) return [];

    // The help's indented text is not always a command.
    const lines = commands.split(/(?<![\\&|])\n/).filter((line) => line.includes('quorate'));
    return (isEachLineAlone ? lines : [commands]).map((one): Found => [index, one]);
  });
}

/** A sentence mostly names a command and leaves its arguments out. Only one that redirects or chains is a program. */
function inline(text: string): Found[] {
  return [...text.matchAll(new RegExp(`\`(${COMMAND}[^\`\\n]*(?:>|&&|; )[^\`\\n]*)\``, 'g'))]
    .filter(({ 1: commands = '' }) => !/<\w/.test(commands))
    .map(({ index, 1: commands = '' }) => [index, commands]);
}

/** In the files of deploy/, a command is indented, or follows a colon in a comment. */
function commented(text: string): Found[] {
  const line = new RegExp(`^(?: *#.*: | *# +| +)(${COMMAND}.*)`, 'gm');
  return [...text.matchAll(line)].map(({ index, 1: commands = '' }) => [index, commands]);
}
