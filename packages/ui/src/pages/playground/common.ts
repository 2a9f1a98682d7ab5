/** Definitions that the parts of the playground's page share. */
import type { Tone } from '../../kit/index.js';
import type { LinkState, PlaygroundMember, PlaygroundState } from '../../protocol/playground.js';

/** Number of colours that the terms cycle through; see playground.css. */
const TERM_COLOURS = 5;

export function termClass(term: number): string {
  return `playground-term-${term % TERM_COLOURS}`;
}

export function toneOf(tone: PlaygroundState['summary']['tone']): Tone {
  return tone === 'plain' ? 'neutral' : tone;
}

/** Returns a member's role, or the state of its process if that is not running. */
export function statusLabelOf({ process, role }: PlaygroundMember): string {
  const word = process === 'running' ? (role ?? process) : process;
  return word.charAt(0).toUpperCase() + word.slice(1);
}

export function linkOf({ links }: PlaygroundState, one: string, other: string): LinkState {
  const link = links.find(({ from, to }) => (from === one && to === other) || (from === other && to === one));
  return link?.state ?? 'normal';
}

export function isIsolated({ links }: PlaygroundState, name: string): boolean {
  return links.every(({ from, to, state }) => state === 'cut' || (from !== name && to !== name));
}
