/**
 * A mutant is a known bug, deliberately injected into Quorate's code to see whether the simulator or a test detects it.
 *
 * Mutants change the compiled JavaScript in a private copy (workshop.ts), never the working tree, and no published package contains them.
 * To make sure that each mutant still fits the code, mutants.test.ts checks that its search text occurs exactly once in the file.
 */
export interface Edit {
  /** Path of a compiled file, relative to the repository root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

type BugId = `B${number}`;

export interface Mutant {
  /** The bug's id in docs/internals/lessons-from-other-stores.md. The value `own` marks a bug that Quorate itself has had or could have. */
  readonly bug: BugId | 'own';
  /** A short, unique name for the mutant. */
  readonly name: string;
  readonly planted: string;
  /** `safety`: answers are wrong or data is lost. `liveness`: the cluster makes no progress. `crash`: a member stops with an error. */
  readonly kind: 'safety' | 'liveness' | 'crash';
  readonly edits: readonly Edit[];
  /** Path of a compiled test file that detects the mutant. */
  readonly test?: string;
  /**
   * The reason why the simulator cannot detect the mutant. If a reason is given, the simulator is skipped and only the file in `test` is
   * run.
   */
  readonly outOfReach?: string;
}

/** A known bug that has no mutant, because Quorate's design makes the bug impossible. */
export interface Inexpressible {
  readonly bug: BugId;
  readonly reason: string;
}

/** Creates an edit to a file in packages/raft/src. Pass the path relative to that folder, without `.ts`. */
export function inRaft(path: string, find: string, replace: string): Edit {
  return { file: `packages/raft/dist/src/${path}.js`, find, replace };
}

/** Creates an edit to a file in packages/replica/src. Pass the path relative to that folder, without `.ts`. */
export function inReplica(path: string, find: string, replace: string): Edit {
  return { file: `packages/replica/dist/src/${path}.js`, find, replace };
}

/** Creates an edit to a file in packages/server/src. Pass the path relative to that folder, without `.ts`. */
export function inServer(path: string, find: string, replace: string): Edit {
  return { file: `packages/server/dist/src/${path}.js`, find, replace };
}

export function serverTest(name: string): string {
  return `packages/server/dist/test/${name}.test.js`;
}

export function raftTest(name: string): string {
  return `packages/raft/dist/test/${name}.test.js`;
}

export function replicaTest(name: string): string {
  return `packages/replica/dist/test/${name}.test.js`;
}
