/**
 * A mutant is a known bug, deliberately injected into Quorate's code to see whether the simulator or a test detects it.
 *
 * Mutants change the compiled JavaScript in a private copy (workshop.ts), never the working tree, and no published
 * package contains them. To make sure that each mutant still fits the code, mutants.test.ts checks that its search text
 * occurs exactly once in the file.
 */
export interface Edit {
  /** Path of a compiled file, relative to the repository root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

type BugId = `B${number}`;

export interface Mutant {
  /** The bug's id in bugs.md. The value `own` marks a bug that Quorate itself has had or could have. */
  readonly bug: BugId | 'own';
  /** A short, unique name for the mutant. */
  readonly name: string;
  readonly planted: string;
  /**
   * `safety`: responses are wrong or data is lost. `liveness`: the cluster makes no progress. `crash`: a member stops
   * with an error.
   */
  readonly kind: 'safety' | 'liveness' | 'crash';
  readonly edits: readonly Edit[];
  /** The recipe whose simulation detects the mutant. Default: the runs without recipes. */
  readonly recipe?: string;
  /** Path of a compiled test file that detects the mutant. */
  readonly test?: string;
  /**
   * The reason why the simulator cannot detect the mutant. If a reason is given, the simulator is skipped and only the
   * file in `test` is run.
   */
  readonly outOfReach?: string;
}

/** A known bug that has no mutant, because Quorate's design makes the bug impossible. */
export interface Inexpressible {
  readonly bug: BugId;
  readonly reason: string;
}

/** Creates an edit to a file of one package. The path is relative to the package's `src`, without `.ts`. */
type Editor = (path: string, find: string, replace: string) => Edit;
/**
 * Returns the path of a compiled test of one package. The name is relative to the package's `test`, without `.test.ts`.
 */
type TestPath = (name: string) => string;

function editorOf(folder: string): Editor {
  return (path, find, replace) => ({ file: `packages/${folder}/dist/src/${path}.js`, find, replace });
}

function testsOf(folder: string): TestPath {
  return (name) => `packages/${folder}/dist/test/${name}.test.js`;
}

export const inStore: Editor = editorOf('store');
export const inRecipes: Editor = editorOf('recipes');
export const inQueue: Editor = editorOf('queue');
export const inIo: Editor = editorOf('io');
export const inWal: Editor = editorOf('wal');
export const inTransport: Editor = editorOf('transport');
export const inReplica: Editor = editorOf('replica');
export const inBackup: Editor = editorOf('backup');
export const inRaft: Editor = editorOf('raft');
export const inStateMachine: Editor = editorOf('state-machine');
export const inMember: Editor = editorOf('member');
export const inServer: Editor = editorOf('server');

export const raftTest: TestPath = testsOf('raft');
export const stateMachineTest: TestPath = testsOf('state-machine');
export const ioTest: TestPath = testsOf('io');
export const walTest: TestPath = testsOf('wal');
export const transportTest: TestPath = testsOf('transport');
export const replicaTest: TestPath = testsOf('replica');
export const backupTest: TestPath = testsOf('backup');
export const memberTest: TestPath = testsOf('member');
export const serverTest: TestPath = testsOf('server');
export const cliTest: TestPath = testsOf('cli');
