/**
 * The model of one cluster's past: its keys after each revision, and the span of time in which each revision was made.
 */
import { rangeOf, type StateMachine } from '@quorate/state-machine';
import { require } from '../../../src/checks/violation.js';

export interface ModelState {
  readonly revision: number;
  /** All keys and values, as contentOf() shows them. No two writes give the same content. */
  readonly content: string;
  /** The dates at which the write was sent, and at which a member had applied it. */
  readonly sentMs: number;
  readonly appliedMs: number;
}

function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString();
}

function keyValuesAt(store: StateMachine, revision: number): { key: string; value: string; modRevision: number }[] {
  const response = store.range({ ...rangeOf('\0', '\0'), revision });
  require(response.kind === 'range', 'simulator', () => `revision ${revision} cannot be read`);
  return response.keyValues.map(({ key, value, modRevision }) => ({ key, value: textOf(value), modRevision }));
}

export function contentOf(store: StateMachine): string {
  return keyValuesAt(store, 0)
    .map(({ key, value }) => `${key}=${value}`)
    .join(' ');
}

/** Returns a value that tells who has sent it, and when. */
export function valueOf(cluster: string, sentMs: number): Uint8Array {
  return Buffer.from(`${cluster}@${sentMs}`);
}

export class Model {
  readonly versions: ModelState[];

  constructor(versions: readonly ModelState[]) {
    this.versions = [...versions];
  }

  get latest(): ModelState {
    return this.versions.at(-1) as ModelState;
  }

  /** Takes the order of the writes from a member, because a client that has lost its response does not know it. */
  follow(store: StateMachine, dateMs: number): void {
    for (let revision = this.latest.revision + 1; revision <= store.revision; revision += 1) {
      const written = keyValuesAt(store, revision).find(({ modRevision }) => modRevision === revision);
      require(written !== undefined, 'simulator', () => `revision ${revision} is no put`);
      const others = this.latest.content
        .split(' ')
        .filter((pair) => pair !== '' && !pair.startsWith(`${written.key}=`));
      const content = [...others, `${written.key}=${written.value}`].toSorted().join(' ');
      this.versions.push({ revision, content, sentMs: Number(written.value.split('@')[1]), appliedMs: dateMs });
    }
  }

  has(content: string): boolean {
    return this.versions.some((version) => version.content === content);
  }

  /** Returns the versions that may have been current at a date. There are several while a write is under way. */
  at(dateMs: number): ModelState[] {
    const { versions } = this;
    return versions.filter(({ sentMs }, at) => sentMs <= dateMs && (versions[at + 1]?.appliedMs ?? Infinity) >= dateMs);
  }
}
