/** A table whose rows the keyboard can reach: arrows or j and k move, Enter opens, and Space selects. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatNumber } from '../common/format.js';
import { Button } from './button.js';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Width in pixels. Columns without a width share the rest. */
  readonly width?: number;
  /** `number` aligns right. `actions` also hides the title. */
  readonly kind?: 'number' | 'actions';
  /** The table width below which this column is hidden: 900 pixels for `wide`, and 600 for `medium`. */
  readonly needs?: 'medium' | 'wide';
}

export interface TableSelection {
  readonly keys: ReadonlySet<string>;
  readonly onChange: (keys: ReadonlySet<string>) => void;
  /** The buttons of the bar that appears while rows are selected. */
  readonly actions: ComponentChildren;
}

export interface TableProps<Row> {
  /** The table's name for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string;
  readonly onOpen?: ((row: Row) => void) | undefined;
  /** The key of the row that the panel shows. */
  readonly openKey?: string | undefined;
  readonly selection?: TableSelection | undefined;
  readonly canSelect?: ((row: Row) => boolean) | undefined;
  /** Content that replaces the table while there is no row. */
  readonly empty?: ComponentChildren;
  /** A line below the rows, such as a count and a button that loads more. */
  readonly footer?: ComponentChildren;
}

const NAVIGATION_KEYS: Readonly<Record<string, (row: Element) => Element | null | undefined>> = {
  ArrowDown: (row) => row.nextElementSibling,
  j: (row) => row.nextElementSibling,
  ArrowUp: (row) => row.previousElementSibling,
  k: (row) => row.previousElementSibling,
  Home: (row) => row.parentElement?.firstElementChild,
  End: (row) => row.parentElement?.lastElementChild,
};

function classOf<Row>({ kind, needs }: Column<Row>): string | undefined {
  return [kind, needs && `needs-${needs}`].filter(Boolean).join(' ') || undefined;
}

function toggle(selection: TableSelection, keys: readonly string[]): void {
  const isOn = keys.every((key) => selection.keys.has(key));
  const next = new Set(selection.keys);
  for (const key of keys) next[isOn ? 'delete' : 'add'](key);
  selection.onChange(next);
}

function TableRow<Row>(props: {
  readonly table: TableProps<Row>;
  readonly row: Row;
  readonly isTabStop: boolean;
  readonly onFocus: () => void;
}): VNode {
  const { table, row, isTabStop, onFocus } = props;
  const { columns, onOpen, selection } = table;
  const key = table.rowKey(row);
  const select = selection && table.canSelect?.(row) !== false ? (): void => toggle(selection, [key]) : undefined;

  const press = (event: KeyboardEvent): void => {
    if (event.target !== event.currentTarget || event.ctrlKey || event.metaKey || event.altKey) return;
    const move = NAVIGATION_KEYS[event.key];
    if (move) (move(event.target as Element) as HTMLElement | null)?.focus();
    else if (event.key === 'Enter' && onOpen) onOpen(row);
    else if (event.key === ' ' && select) select();
    else return;
    event.preventDefault();
  };

  const click = (event: MouseEvent): void => {
    const isControl = (event.target as Element).closest('a, button, input, select, dialog, .check') !== null;
    if (!isControl && getSelection()?.type !== 'Range') onOpen?.(row);
  };

  return (
    <tr
      class={onOpen && 'opens'}
      tabIndex={isTabStop ? 0 : -1}
      aria-current={key === table.openKey || undefined}
      onKeyDown={press}
      onClick={click}
      onFocus={onFocus}
    >
      {selection && (
        <td class="check">
          {select && (
            <input
              type="checkbox"
              tabIndex={-1}
              aria-label="Select this row"
              checked={selection.keys.has(key)}
              onChange={select}
            />
          )}
        </td>
      )}
      {columns.map((column) => (
        <td key={column.title} class={classOf(column)}>
          {column.cell(row)}
        </td>
      ))}
    </tr>
  );
}

/** The footer's buttons turn the page, and a new page is read from its top. */
function showFirstRow({ target }: MouseEvent): void {
  const table = (target as Element).closest('button')?.closest('.table');
  table?.querySelector('tbody tr')?.scrollIntoView({ block: 'nearest' });
}

export function Table<Row>(table: TableProps<Row>): VNode {
  const { label, columns, rows, rowKey, selection, canSelect, empty, footer } = table;
  const [focused, setFocused] = useState<string | undefined>(undefined);
  if (rows.length === 0 && empty) return <div class="table">{empty}</div>;

  const keys = rows.map(rowKey);
  const tabStop = [focused, table.openKey].find((key) => key !== undefined && keys.includes(key)) ?? keys[0];
  const selectable = selection ? rows.filter((row) => canSelect?.(row) !== false).map(rowKey) : [];
  const isAll = selectable.length > 0 && selectable.every((key) => selection?.keys.has(key));

  return (
    <div class="table">
      <table aria-label={label}>
        <thead>
          <tr>
            {selection && (
              <th scope="col" class="check">
                <input
                  type="checkbox"
                  aria-label="Select all rows"
                  disabled={selectable.length === 0}
                  checked={isAll}
                  onChange={() => toggle(selection, selectable)}
                />
              </th>
            )}
            {columns.map((column) => (
              <th
                key={column.title}
                scope="col"
                class={classOf(column)}
                style={{ width: column.width && `${column.width}px` }}
              >
                <span class={column.kind === 'actions' ? 'unseen' : undefined}>{column.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <TableRow
              key={keys[at]}
              table={table}
              row={row}
              isTabStop={keys[at] === tabStop}
              onFocus={() => setFocused(keys[at])}
            />
          ))}
        </tbody>
      </table>
      {footer && (
        <div class="table-footer" onClickCapture={showFirstRow}>
          {footer}
        </div>
      )}
      {selection && selection.keys.size > 0 && (
        <div class="selection" role="group" aria-label="Selected rows">
          <span>{formatNumber(selection.keys.size)} selected</span>
          {selection.actions}
          <Button kind="quiet" icon="close" label="Clear the selection" onClick={() => selection.onChange(new Set())} />
        </div>
      )}
    </div>
  );
}

/** The "N new" button. New rows stay hidden until it is clicked, so that nothing moves under the pointer. */
export function NewRows({ count, onShow }: { readonly count: number; readonly onShow: () => unknown }): VNode | null {
  if (count === 0) return null;
  return (
    <Button small icon="up" onClick={onShow}>
      {formatNumber(count)} new
    </Button>
  );
}
