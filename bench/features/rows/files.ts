/** The rows of snapshots, exports, and reads of files. */
import { writeFile } from 'node:fs/promises';
import { fill, type Row, type Rows, type ServerRun, VALUE } from '../row.js';

const SIZE = 3_000;

function withSnapshot(use: (run: ServerRun) => Promise<unknown>): Row {
  return {
    size: SIZE,
    given: fill,
    cli: (run) =>
      run
        .cli('snapshot save', run.file)
        .then(run.restart)
        .then(() => use(run)),
  };
}

export const FILE_ROWS: Rows = {
  'snapshots: save': {
    size: SIZE,
    given: fill,
    embedded: ({ store, file }) =>
      (store as typeof store & { saveSnapshot(file: string): Promise<unknown> }).saveSnapshot(file),
    cli: ({ cli, file }) => cli('snapshot save', file),
  },
  'snapshots: restore': withSnapshot(({ cli, file }) => cli('snapshot restore', file, '--data-dir', `${file}.data`)),
  'snapshots: convert for etcd': withSnapshot(({ cli, file }) => cli('snapshot convert', file, `${file}.etcd`)),
  'snapshots: read a key with --offline': withSnapshot(({ cli, file, names }) =>
    cli(`get k/${names[0]} --offline`, file),
  ),
  export: { size: SIZE, given: fill, cli: ({ cli }) => cli('export') },
  import: {
    size: SIZE,
    given: ({ file, names }) =>
      writeFile(file, names.map((key) => `${JSON.stringify({ key, value: VALUE })}\n`).join('')),
    cli: ({ cli, file }) => cli('import', file),
  },
};
