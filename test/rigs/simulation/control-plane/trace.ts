import { keyOf } from '../../../../daemon/apimachinery/object-key.ts';
import type { Write } from './cluster-state.ts';

/** `job-controller creates Pod default/batch-0-x7k2p` */
export function summarize({ writer, before, after, object, isAnswered }: Write): string {
  const verb = before === undefined ? 'creates' : after === undefined ? 'removes' : 'updates';
  return `${writer} ${verb} ${object.kind} ${keyOf(object)}${isAnswered ? '' : ' (unanswered)'}`;
}

/** The summary, with the fields that the write sets. */
export const describe = (write: Write): string =>
  `${summarize(write)} ${write.after ? JSON.stringify(changes(write.before, write.after)) : ''}`;

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** As a JSON merge patch. */
function changes(before: unknown, after: unknown): unknown {
  if (!isRecord(before) || !isRecord(after)) return after ?? null;
  const changed = Object.keys({ ...before, ...after }).filter(
    (key) => JSON.stringify(before[key]) !== JSON.stringify(after[key]),
  );
  return Object.fromEntries(changed.map((key) => [key, changes(before[key], after[key])]));
}
