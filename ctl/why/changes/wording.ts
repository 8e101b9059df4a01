/** A change in words: field, old and new value, author and time. */
import { humanDuration } from '../../../daemon/apimachinery/duration.ts';
import type { JobTemplateSpec } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { PodTemplateSpec } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { FieldChange } from '../../history/field-changes.ts';
import { formatLocalTime } from '../../history/times.ts';
import { hidePasswords, namesPassword } from '../secret-values.ts';
import { commandFor, shortName } from '../words.ts';
import { type Change, nameAt } from './recorded-changes.ts';

const maxFields = 4;
const maxValueLength = 120;

export function objectOf({ place }: Change) {
  const { apiVersion, kind, namespace, name } = nameAt(place);
  return { apiVersion, kind, metadata: { namespace, name } };
}

function valueText(value: unknown): string {
  if (value === undefined) return '(not set)';
  const hidden = (key: string, part: unknown): unknown => {
    const { name, value: inner } = (part ?? {}) as { name?: unknown; value?: unknown };
    if (typeof part === 'string' && namesPassword(key)) return '(hidden)';
    return inner !== undefined && namesPassword(String(name)) ? { name, value: '(hidden)' } : part;
  };
  const whole = typeof value === 'string' ? value : JSON.stringify(value, hidden);
  const text = hidePasswords(whole.slice(0, 20 * maxValueLength)).replace(/\s+/g, ' ');
  return text.length > maxValueLength ? `${text.slice(0, maxValueLength)}...` : text || '""';
}

/** Reduces two multi-line values to the lines that differ. */
export function differingParts({ before, after }: FieldChange): [before: unknown, after: unknown] {
  if (typeof before !== 'string' || typeof after !== 'string' || !`${before}${after}`.includes('\n'))
    return [before, after];
  const only = (text: string, other: string): string => {
    const shared = new Set(other.split('\n'));
    return text
      .split('\n')
      .filter((line) => !shared.has(line))
      .join('\n')
      .trim();
  };
  return [only(before, after), only(after, before)];
}

export function isSecretField({ place, before }: Change, { path }: FieldChange): boolean {
  if (place.resource.kind === 'Secret') return true;
  const [, container, list, index] = /\[name=([^\]]+)\]\.(args|command)\[(\d+)\]$/.exec(path) ?? [];
  if (container === undefined) return namesPassword(/env\[.*\.value$|^data.*/.exec(path)?.[0] ?? '');
  // An argument is named by the flag before it.
  const { spec } = (before?.object ?? {}) as { spec?: { template?: PodTemplateSpec; jobTemplate?: JobTemplateSpec } };
  const { containers = [], initContainers = [] } = (spec?.template ?? spec?.jobTemplate?.spec?.template)?.spec ?? {};
  const words = [...initContainers, ...containers].find(({ name }) => name === container)?.[list as 'args'];
  const flag = words?.[Number(index) - 1] ?? '';
  return /^-[\w.-]+$/.test(flag) && namesPassword(flag);
}

function fieldText(change: Change, field: FieldChange): string {
  const { path, before, after } = field;
  if (isSecretField(change, field))
    return `${path}: ${before === undefined ? 'added' : after === undefined ? 'removed' : 'another value'}`;
  return `${path}: ${differingParts(field).map(valueText).join(' -> ')}`;
}

export const agoText = ({ time }: Change, now: number): string =>
  Number.isNaN(time) ? 'at an unknown time' : `${humanDuration(Math.max(0, now - time))} ago`;

const verbs = { Created: 'created', Modified: 'changed', Deleted: 'deleted' } as const;

/** `fields`: the change's fields, with those first that matter most. */
export function changeLines(change: Change, fields: readonly FieldChange[], now: number): string[] {
  const { type, manager, user, time, isTimeExact } = change;
  const author = `${manager ?? 'an unknown manager'}${user === undefined || user === manager ? '' : ` as ${user}`}`;
  const clock = Number.isNaN(time) ? '' : ` (${formatLocalTime(time)}${isTimeExact ? '' : ' or earlier'})`;
  return [
    `${shortName(objectOf(change))} was ${verbs[type]} ${agoText(change, now)} by ${author}${clock}`,
    ...fields.slice(0, maxFields).map((field) => `  ${fieldText(change, field)}`),
    ...(fields.length > maxFields ? [`  and ${fields.length - maxFields} more fields`] : []),
  ];
}

export function undoLine(change: Change, ...flags: string[]): string {
  const object = objectOf(change);
  return commandFor(object, 'balsactl undo', shortName(object), '--to', String(change.before?.revision), ...flags);
}
