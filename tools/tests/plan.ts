/** Divides the test files into groups by their recorded costs. Each group gets one process. */
import type { Costs } from './costs.js';
import type { Cost } from './events.js';
import { isQuick, matches, packageOf } from './files.js';
import { ALONE, IN_TURN } from './selections.js';

const UNMEASURED = { quick: { cpuSeconds: 0.2, seconds: 0.2 }, slow: { cpuSeconds: 2, seconds: 4 } } as const;
/** Seconds that a file takes to load, beside the modules that it shares with its neighbours. */
const LOADING_SECONDS = 0.05;
/** Seconds of slow tests for one shared process. More would save loading time, but leave a CPU idle at the end. */
const GROUP_SECONDS = 80;
/** A file mostly waits if it takes this many times as long as it computes. */
const WAITING_RATIO = 5;

export interface Group {
  readonly files: string[];
  seconds: number;
  /** Whether the files mostly wait, so that their process may run while the CPUs are taken. */
  readonly isWaiting: boolean;
}

function costOf(file: string, costs: Costs): Cost {
  return costs.get(file) ?? UNMEASURED[isQuick(file) ? 'quick' : 'slow'];
}

function isDealt(file: string): boolean {
  return isQuick(file) && !matches(file, ALONE);
}

/**
 * Cuts the list into at most `count` groups that take equally long. Loading the product takes longer than most quick
 * tests, so they get few processes, and neighbours stay together because they import the same modules.
 */
function dealQuick(files: readonly string[], costs: Costs, count: number): Group[] {
  const secondsOf = (file: string): number => costOf(file, costs).seconds + LOADING_SECONDS;
  const share = files.reduce((sum, file) => sum + secondsOf(file), 0) / count;
  const groups = Array.from({ length: count }, (): Group => ({ files: [], seconds: 0, isWaiting: false }));

  let dealtSeconds = 0;
  for (const file of files) {
    const group = groups[Math.floor(dealtSeconds / share)] as Group;
    group.files.push(file);
    group.seconds += secondsOf(file);
    dealtSeconds += secondsOf(file);
  }
  return groups.filter((group) => group.files.length > 0);
}

/** Groups neighbouring files of one package. Those that mostly wait get groups of their own. */
function groupByPackage(files: readonly string[], costs: Costs): Group[] {
  const groups: Group[] = [];
  const open = new Map<string, Group>();
  for (const file of files) {
    const { cpuSeconds, seconds } = costOf(file, costs);
    const turn = IN_TURN.find((fragment) => matches(file, [fragment]));
    // The costs lack a browser's CPU time, so its tests only seem to wait.
    const isWaiting = turn === undefined && !isQuick(file) && seconds > WAITING_RATIO * cpuSeconds;
    const isAlone = seconds >= GROUP_SECONDS / 2 || matches(file, ALONE);
    const key = turn ?? (isAlone ? file : `${packageOf(file)} ${isWaiting}`);

    let group = open.get(key);
    if (group === undefined || (turn === undefined && group.seconds + seconds > GROUP_SECONDS)) {
      group = { files: [], seconds: 0, isWaiting };
      groups.push(group);
      open.set(key, group);
    }

    group.files.push(file);
    group.seconds += seconds;
  }
  return groups;
}

/** Returns the longest group first, so that all processes end together. */
export function plan(files: readonly string[], costs: Costs, quickGroups: number): Group[] {
  const others = files.filter((file) => !isDealt(file));
  const groups = [...dealQuick(files.filter(isDealt), costs, quickGroups), ...groupByPackage(others, costs)];
  return groups.toSorted((a, b) => b.seconds - a.seconds);
}
