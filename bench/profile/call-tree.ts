/**
 * Turns a V8 CPU profile into a call tree, and counts the samples per code area. A code area is a package, a directory,
 * or a part of Node.js.
 *
 * CPU time is estimated from the number of samples, not from the intervals between samples. Those intervals would
 * overstate the CPU time, because they include time spent waiting for a CPU.
 */
import type { Profiler } from 'node:inspector';

/** The code areas to which a profile attributes CPU time, in the order in which a request passes through them. */
export const AREAS = [
  'grpc',
  'proto',
  'server',
  'replica',
  'raft',
  'store',
  'watch',
  'wal',
  'wire',
  'socket writes',
  'streams, net',
  'fs',
  'node',
  'collection',
  'kernel, libuv',
] as const;
export type Area = (typeof AREAS)[number];

/**
 * Patterns that assign each source file to a code area. The first match wins. An adapter counts towards the area that
 * uses it: for example, io/src/disk counts as `wal`.
 */
const AREA_OF_FILE: readonly (readonly [RegExp, Area])[] = [
  [/\/grpc\/dist\//, 'grpc'],
  [/\/proto\/dist\//, 'proto'],
  [/\/server\/dist\//, 'server'],
  [/\/raft\/dist\//, 'raft'],
  [/\/state-machine\/dist\/src\/watch\//, 'watch'],
  [/\/state-machine\/dist\//, 'store'],
  [/\/(?:wal\/dist|io\/dist\/src\/disk)\//, 'wal'],
  [/\/transport\/dist\//, 'wire'],
  [/\/(?:io|replica|backup|member)\/dist\//, 'replica'],
  [/^node:(?:internal\/streams?|net$|internal\/net|events$)/, 'streams, net'],
  [/^node:(?:internal\/)?fs/, 'fs'],
];

/** Code areas for V8's pseudo-functions, such as garbage collection. */
const NO_FUNCTION: Readonly<Record<string, Area>> = {
  '(garbage collector)': 'collection',
  '(program)': 'kernel, libuv',
};
const IDLE = '(idle)';
export const ANONYMOUS = '(anonymous)';

export interface Call {
  readonly name: string;
  /** File and line; empty for native functions. */
  readonly place: string;
  readonly area: Area;
  /** Number of samples taken in the function itself. */
  readonly self: number;
  /** Number of samples taken in the function and its callees. */
  readonly total: number;
  /** Callees, sorted by sample count in descending order. */
  readonly calls: readonly Call[];
}

export interface CallTree {
  /** Root of the call tree. It covers all samples except those taken while the thread was idle. */
  readonly root: Call;
  /** Number of samples taken while the thread waited for events. */
  readonly idle: number;
}

export function callTree(profile: Profiler.Profile): CallTree {
  const nodes = new Map(profile.nodes.map((node) => [node.id, node]));
  let idle = 0;

  const read = (
    node: Profiler.ProfileNode,
    caller: { readonly area: Area; readonly url: string },
  ): Call | undefined => {
    const { functionName, lineNumber } = node.callFrame;
    const self = node.hitCount ?? 0;
    if (functionName === IDLE) {
      idle += self;
      return undefined;
    }

    const isNative = node.callFrame.url === '';
    const url = isNative ? caller.url : node.callFrame.url;
    const area = NO_FUNCTION[functionName] ?? (isNative ? nativeArea(caller) : areaOf(url));

    const calls = (node.children ?? [])
      .flatMap((id) => read(nodes.get(id) as Profiler.ProfileNode, { area, url }) ?? [])
      .toSorted((a, b) => b.total - a.total);
    const total = calls.reduce((sum, call) => sum + call.total, self);
    const place = isNative ? '' : `${shortened(url)}:${lineNumber + 1}`;
    return { name: functionName === '' ? ANONYMOUS : functionName, place, area, self, total, calls };
  };

  const root = read(profile.nodes[0] as Profiler.ProfileNode, { area: 'node', url: '' });
  if (root === undefined) throw new Error('a profile begins with its root');
  return { root: { ...root, name: '(all but idle)' }, idle };
}

function areaOf(url: string): Area {
  return AREA_OF_FILE.find(([file]) => file.test(url))?.[1] ?? 'node';
}

/**
 * Returns the code area of a native function, which is its caller's area. The exception is socket writes, which have
 * their own area.
 */
function nativeArea(caller: { readonly area: Area; readonly url: string }): Area {
  return caller.url === 'node:internal/stream_base_commons' ? 'socket writes' : caller.area;
}

function shortened(url: string): string {
  return url.replace(/^.*\/packages\//, '').replace('/dist/src/', '/');
}

/** Returns each code area's share of the non-idle samples. The shares add up to 1. */
export function areaShares({ root }: CallTree): ReadonlyMap<Area, number> {
  const samples = new Map<Area, number>(AREAS.map((area) => [area, 0]));
  const add = (call: Call): void => {
    samples.set(call.area, (samples.get(call.area) ?? 0) + call.self);
    for (const one of call.calls) add(one);
  };
  add(root);
  return new Map([...samples].map(([area, count]) => [area, count / Math.max(1, root.total)]));
}
