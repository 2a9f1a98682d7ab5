/** The table of folders and keys, for a folder and for the hits of a search. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatCount, formatNumber, formatSize } from '../../common/format.js';
import { setParams } from '../../common/route.js';
import { rawOf, visibleText } from '../../common/text.js';
import { Button, type Column, Escaped, Flash, Icon, KeyText, Pill, Table, Time } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { FolderRow, SearchHit, Size } from '../../protocol/keys.js';
import { asParam, ofRaw, param } from './bytes.js';
import { deleteKeys } from './deletions.js';
import { drafts } from './drafts.js';

export type ListingRow = FolderRow | SearchHit;

export function nameOf(row: ListingRow): JsonBytes {
  return 'key' in row ? row.key : row.prefix;
}

export function idOf(row: ListingRow): string {
  return nameOf(row).base64;
}

export function openFolder(prefix: JsonBytes): void {
  setParams({
    ...asParam('prefix', prefix),
    ...asParam('key', undefined),
    ...asParam('from', undefined),
    search: undefined,
  });
}

function Value({ row }: { readonly row: SearchHit }): VNode {
  if (row.inValue !== undefined) {
    const [before, match, after] = row.inValue;
    const isCut = !rawOf(row.preview).startsWith(rawOf(before) + rawOf(match));
    return (
      <span class="mono muted keys-hit">
        <span>
          {isCut && '…'}
          <Escaped value={before} />
        </span>
        <mark>
          <Escaped value={match} />
        </mark>
        <span>
          <Escaped value={after} />
          {row.isEndCut && '…'}
        </span>
      </span>
    );
  }

  if (row.preview.text === undefined) return <span class="muted">binary</span>;
  return (
    <span class="mono muted">
      <Escaped value={row.preview} />
      {rawOf(row.preview).length < row.bytes && '…'}
    </span>
  );
}

function Name({
  row,
  skipped,
  isGone,
}: {
  readonly row: ListingRow;
  readonly skipped: number;
  readonly isGone: boolean;
}): VNode {
  const raw = rawOf(nameOf(row));
  // A mark could split an escape, so only a name that needs none gets one.
  const shown = ofRaw(raw.slice(skipped) || raw);
  const match = 'key' in row && raw.length < 200 && visibleText(shown) === shown.text ? row.inKey : undefined;
  const part = (start: number, end?: number): string => visibleText(ofRaw(raw.slice(start, end)), ' ');

  return (
    <span class={isGone ? 'keys-name gone' : 'keys-name'}>
      <span class={'key' in row ? 'muted' : 'muted keys-folder'}>
        <Icon name={'key' in row ? 'key' : 'folder'} />
      </span>
      {match ? (
        <span class="key short">
          {part(skipped, match.start)}
          <mark>{part(Math.max(skipped, match.start), match.end)}</mark>
          {part(match.end)}
        </span>
      ) : (
        // A key that equals the prefix has no name of its own.
        <KeyText value={shown} />
      )}
      {isGone && <Pill tone="bad">deleted</Pill>}
      {drafts.value.has(idOf(row)) && 'key' in row && <Pill tone="warn">not saved</Pill>}
      {'key' in row && row.lease && (
        <span class="muted" title="This key has a lease or a TTL.">
          <Icon name="lease" />
        </span>
      )}
    </span>
  );
}

export interface KeyTableProps {
  readonly prefix: JsonBytes;
  readonly rows: readonly ListingRow[];
  readonly gone?: ReadonlySet<string>;
  readonly sizes?: ReadonlyMap<string, Size> | undefined;
  readonly isPast: boolean;
  readonly empty: ComponentChildren;
  readonly footer: ComponentChildren;
}

function columnsOf({ prefix, gone, sizes }: KeyTableProps): Column<ListingRow>[] {
  const skipped = rawOf(prefix).length;

  const contents = (row: ListingRow): ComponentChildren => {
    if ('key' in row) {
      return (
        <Flash value={row.modRevision}>
          <Value row={row} />
        </Flash>
      );
    }
    const keys = row.keys ?? sizes?.get(idOf(row))?.keys;
    return (
      keys !== undefined && (
        <span class="muted">
          <Flash value={formatCount(keys, 'key')} />
        </span>
      )
    );
  };

  const size = (row: ListingRow): ComponentChildren => {
    const bytes = 'key' in row ? row.bytes : sizes?.get(idOf(row))?.bytes;
    return bytes !== undefined && formatSize(bytes);
  };
  const unlessGone = (column: Column<ListingRow>): Column<ListingRow> => ({
    ...column,
    cell: (row) => !gone?.has(idOf(row)) && <span class="muted">{column.cell(row)}</span>,
  });

  const details: Column<ListingRow>[] = [
    { title: 'Contents', cell: contents },
    { title: 'Size', kind: 'number', width: 88, needs: 'medium', cell: size },
    {
      title: 'Revision',
      kind: 'number',
      width: 104,
      needs: 'wide',
      cell: (row) => 'key' in row && formatNumber(row.modRevision),
    },
    {
      title: 'Changed',
      kind: 'number',
      width: 184,
      needs: 'wide',
      cell: (row) => 'key' in row && row.dateMs !== undefined && <Time at={row.dateMs} />,
    },
  ];

  return [
    { title: 'Name', cell: (row) => <Name row={row} skipped={skipped} isGone={gone?.has(idOf(row)) === true} /> },
    ...details.map(unlessGone),
  ];
}

export function KeyTable(props: KeyTableProps): VNode {
  const { rows, gone, isPast, empty, footer } = props;
  const [chosen, choose] = useState<ReadonlySet<string>>(new Set());
  const canSelect = (row: ListingRow): row is SearchHit => 'key' in row && !gone?.has(idOf(row));
  const selected = rows.filter(canSelect).filter((row) => chosen.has(idOf(row)));

  const remove = async (): Promise<void> => {
    if (await deleteKeys(selected)) choose(new Set());
  };
  const actions = (
    <Button kind="danger" icon="trash" writes={{ keys: selected.map(nameOf) }} onClick={remove}>
      Delete {formatCount(selected.length, 'key')}
    </Button>
  );

  return (
    <Table
      label="Keys"
      columns={columnsOf(props)}
      rows={rows}
      rowKey={idOf}
      openKey={param('key')?.base64}
      onOpen={(row) => ('key' in row ? setParams(asParam('key', row.key)) : openFolder(row.prefix))}
      selection={isPast ? undefined : { keys: new Set(selected.map(idOf)), onChange: choose, actions }}
      canSelect={canSelect}
      empty={empty}
      footer={footer}
    />
  );
}

/** The buttons that turn the pages of a long list. */
export function Paging({ next }: { readonly next: JsonBytes | undefined }): VNode {
  return (
    <>
      <span class="grow" />
      {param('from') && (
        <Button small onClick={() => setParams(asParam('from', undefined))}>
          First page
        </Button>
      )}
      {next && (
        <Button small repeats onClick={() => setParams(asParam('from', next))}>
          Next page
        </Button>
      )}
    </>
  );
}
