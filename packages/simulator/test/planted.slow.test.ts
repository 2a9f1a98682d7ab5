/**
 * Tests that the checkers detect bugs injected into a member's disk or network, or into a client's history. Mutation
 * tests cover bugs in the product's own code.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RunResult, run, type Scenario, type Tamper } from '../src/index.js';

const SEEDS_MAX = 40;
/** The byte used to pad values: 'x'. */
const PADDING = 0x78;

/** Tries seeds until one fails. */
function detect(
  tamper: Tamper,
  change: Partial<Scenario>,
): { readonly seeds: number; readonly failure: NonNullable<RunResult['failure']> } {
  for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
    const { failure } = run({ seed, change, tamper });
    if (failure !== undefined) return { seeds: seed, failure };
  }
  throw new assert.AssertionError({ message: `not detected in ${SEEDS_MAX} seeds` });
}

const STORMY: Partial<Scenario> = { members: 3, faults: { crash: 2, partition: 1 }, powerLoss: 1, clients: 4, keys: 2 };

test('the simulator detects a disk that reports a successful sync without persisting the data', () => {
  const { failure } = detect(
    {
      disk: (disk) => ({
        list: (memberList) => disk.list(memberList),
        size: (path) => disk.size(path),
        read: (path, offset, length) => disk.read(path, offset, length),
        makeDirectory: (memberList, done) => disk.makeDirectory(memberList, done),
        create: (path, sizeBytes, done) => disk.create(path, sizeBytes, done),
        write: (path, offset, chunks, done) => disk.write(path, offset, chunks, done),
        writeSynced: (path, offset, chunks, done) => disk.write(path, offset, chunks, done),
        sync: (path, done) => disk.write(path, 0, [], done),
        truncate: (path, sizeBytes, done) => disk.truncate(path, sizeBytes, done),
        rename: (from, to, done) => disk.rename(from, to, done),
        remove: (path, done) => disk.remove(path, done),
        syncDirectory: (memberList, done) => disk.syncDirectory(memberList, done),
      }),
    },
    STORMY,
  );
  assert.match(failure.rule, /kept promises|recovery/);
});

test('the simulator detects a network that attributes frames to the wrong sender', () => {
  const seen = new Map<number, number[]>();
  const { failure } = detect(
    {
      input: (input, to, random) => {
        const known = seen.get(to) ?? [];
        seen.set(to, known);
        return {
          ...input,
          frame: (from, channel, frame) => {
            if (!known.includes(from)) known.push(from);
            input.frame(random.chance(0.2) ? random.pick(known) : from, channel, frame);
          },
        };
      },
    },
    STORMY,
  );
  assert.match(
    failure.rule,
    /assertion|at most once|durable quorum|election safety|kept promises|leader completeness|matched log|state machine safety/,
  );
});

test('the simulator detects a network that corrupts frames', () => {
  const { failure } = detect(
    {
      input: (input, _to, random) => ({
        ...input,
        frame: (from, channel, frame) => {
          // Corrupt the last byte of an append frame, but only if that byte is padding inside a value. The frame then
          // stays well-formed.
          const last = frame.length - 1;
          if (channel === 'append' && frame[last] === PADDING && random.chance(0.2)) frame[last] = PADDING + 1;
          input.frame(from, channel, frame);
        },
      }),
    },
    STORMY,
  );
  assert.equal(failure.rule, 'state machine safety');
});

test('the simulator detects a stale read', () => {
  const before = new Map<string, string | null>();
  const { failure } = detect(
    {
      operation: (operation, random) => {
        if (operation.outcome !== 'ok') return;
        const { kind, key, found } = operation;
        if (kind === 'get' && random.chance(0.05)) operation.found = before.get(key) ?? null;
        else if (kind === 'put' && found !== undefined) before.set(key, found);
      },
    },
    { ...STORMY, gets: 4, puts: 4 },
  );
  assert.equal(failure.rule, 'linearizability');
});

test('the simulator detects a rejected write that is reported as successful', () => {
  const { failure } = detect(
    {
      operation: (operation, random) => {
        if (operation.outcome === 'rejected' && operation.kind === 'put' && random.chance(0.5)) {
          operation.outcome = 'ok';
        }
      },
    },
    STORMY,
  );
  assert.match(failure.rule, /linearizability|stale revision/);
});

test('the simulator detects an applied write that is reported as rejected', () => {
  const { failure } = detect(
    {
      operation: (operation, random) => {
        if (operation.outcome === 'ok' && operation.kind === 'put' && random.chance(0.1)) {
          operation.outcome = 'rejected';
        }
      },
    },
    STORMY,
  );
  assert.equal(failure.rule, 'linearizability');
});
