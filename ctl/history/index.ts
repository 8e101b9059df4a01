// One object's changes, for `balsactl history`, `balsactl trace` and the console.

export type { HistoryRange } from '../../daemon/apimachinery/balsa/history.ts';
export { type Change, type History, type HistoryOptions, readHistory } from './changes.ts';
export { type DiffLine, diffLines } from './diff-lines.ts';
export { type FieldChange, fieldChanges } from './field-changes.ts';
export type { GetText } from './pages.ts';
