/** Tests how samples of a small profile are attributed to code areas, and what the charts show. */
import assert from 'node:assert/strict';
import type { Profiler } from 'node:inspector';
import { test } from 'node:test';
import { areaShares, type CallTree, callTree } from '../profile/call-tree.js';
import { flameChart, textChart } from '../profile/flame-chart.js';

/**
 * Builds a profile from lines of "name url samples". Callees are indented below their caller, and "-" marks native
 * code.
 */
function profile(text: string): Profiler.Profile {
  const nodes: Profiler.ProfileNode[] = [];
  const path: number[] = [];
  for (const [i, line] of text.trim().split('\n').entries()) {
    const depth = (line.length - line.trimStart().length) / 2;
    const [, functionName = '', url = '', hitCount = '0'] = /^ *(.+) (\S+) (\d+)$/.exec(line) ?? [];
    const callFrame = { functionName, scriptId: '0', url: url === '-' ? '' : url, lineNumber: i, columnNumber: 0 };
    nodes.push({ id: i + 1, callFrame, hitCount: Number(hitCount), children: [] });
    path[depth] = i;
    if (depth > 0) nodes[path[depth - 1] as number]?.children?.push(i + 1);
  }
  return { nodes, startTime: 0, endTime: 0 };
}

const TREE: CallTree = callTree(
  profile(`
(root) - 0
  (idle) - 50
  (program) - 4
  (garbage collector) - 6
  onStreamRead node:internal/stream_base_commons 2
    frame file:///x/packages/grpc/dist/src/http2/receiver.js 3
      put file:///x/packages/state-machine/dist/src/write/writer.js 20
        slice node:buffer 1
          latin1Slice - 4
    writeGeneric node:internal/stream_base_commons 0
      writeBuffer - 50
  #run file:///x/packages/io/dist/src/disk/file-disk.js 7
  tick file:///x/packages/member/dist/src/member.js 3
`),
);

test('idle time is excluded from the total of a CPU profile', () => {
  assert.equal(TREE.idle, 50);
  assert.equal(TREE.root.total, 100);
});

test('areaShares() reports the share of CPU time spent in each area of the code', () => {
  const shares = [...areaShares(TREE)].filter(([, share]) => share > 0);
  assert.deepEqual(Object.fromEntries(shares), {
    grpc: 0.03,
    replica: 0.03,
    store: 0.2,
    wal: 0.07,
    'socket writes': 0.5,
    'streams, net': 0.02,
    node: 0.05,
    collection: 0.06,
    'kernel, libuv': 0.04,
  });
});

test('the text chart nests functions under their callers and sorts them by CPU time', () => {
  const lines = textChart(TREE.root, 10, 0.05).split('\n');
  assert.deepEqual(lines, [
    '100.0 %    10.00 µs  (all but idle)',
    ' 80.0 %     8.00 µs   onStreamRead  node:internal/stream_base_commons:5',
    ' 50.0 %     5.00 µs    writeGeneric  node:internal/stream_base_commons:10',
    ' 50.0 %     5.00 µs     writeBuffer',
    ' 28.0 %     2.80 µs    frame  grpc/http2/receiver.js:6',
    ' 25.0 %     2.50 µs     put  state-machine/write/writer.js:7',
    '  5.0 %     0.50 µs      slice  node:buffer:8',
    '  7.0 %     0.70 µs   #run  io/disk/file-disk.js:12',
    '  6.0 %     0.60 µs   (garbage collector)',
    '',
  ]);
});

test('the flame chart is a self-contained SVG with a labelled bar for each function', () => {
  const svg = flameChart(TREE.root, 10, 'puts & reads');
  assert.match(svg, /puts &amp; reads: 10\.0 µs/);
  assert.match(
    svg,
    /<title>put state-machine\/write\/writer\.js:7\nstore; +25\.0 % +2\.50 µs, itself 20\.0 %<\/title>/,
  );
  assert.doesNotMatch(svg, /href|url\(/);
});
