import type { Table, TableRow } from '../../daemon/apimachinery/table.ts';
import { formatColumns } from './columns.ts';

export interface TableStyle {
  /** Columns that do not fit everywhere, too. */
  readonly wide: boolean;
  readonly withNamespace: boolean;
  readonly withHeadings: boolean;
  readonly withLabels: boolean;
  /** Labels with columns of their own. */
  readonly labelColumns: readonly string[];
  /** Put before names, as in `pod/web-0`, where there are tables of several resources; else empty. */
  readonly type: string;
}

/** A table of the API's as kubectl prints it. */
export function printTable({ columnDefinitions, rows }: Table, style: TableStyle): string {
  const labelsOf = (row: TableRow): Readonly<Record<string, string>> => row.object?.metadata?.labels ?? {};
  const allLabels = (row: TableRow): string =>
    Object.entries(labelsOf(row))
      .map(([key, value]) => `${key}=${value}`)
      .sort()
      .join(',') || '<none>';
  const columns: (readonly [string, (row: TableRow) => string])[] = [];
  if (style.withNamespace) columns.push(['namespace', (row) => row.object?.metadata?.namespace ?? '']);
  for (const [index, { name, priority }] of (columnDefinitions ?? []).entries()) {
    if (priority !== 0 && !style.wide) continue;
    const prefix = index === 0 && style.type !== '' ? `${style.type}/` : '';
    columns.push([name, ({ cells }) => `${prefix}${cells[index] ?? '<none>'}`]);
  }
  for (const label of style.labelColumns)
    columns.push([label.split('/').at(-1) ?? label, (row) => labelsOf(row)[label] ?? '']);
  if (style.withLabels) columns.push(['labels', allLabels]);
  const text = formatColumns(
    columns.map(([name]) => name),
    (rows ?? []).map((row) => columns.map(([, cell]) => cell(row))),
  );
  return style.withHeadings ? text : text.slice(text.indexOf('\n') + 1);
}
