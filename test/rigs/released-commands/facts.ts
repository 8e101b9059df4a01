// Reduces a command's result to the facts that a script can rely on, each as a short text.
import type { CommandResult } from '../../harness/commands.ts';
import type { ScriptLine } from './script.ts';

/** By command. */
export type Facts = Record<string, string[]>;

/** The fields below these are Kubernetes', and the differential tests compare them. */
const kubernetesFields = /\.(metadata|spec|status|template|events\[\])$/;

function fieldsOf(value: unknown, path: string): string[] {
  if (value === null) return [];
  if (Array.isArray(value)) return [`${path || '.'} array`, ...value.flatMap((item) => fieldsOf(item, `${path}[]`))];
  if (typeof value !== 'object' || kubernetesFields.test(path)) return [`${path} ${typeof value}`];
  return Object.entries(value).flatMap(([key, item]) => fieldsOf(item, `${path}.${key}`));
}

function jsonFacts(lines: readonly string[]): string[] {
  const isOnePerLine = lines.every((line) => /^\{.*\}$/.test(line));
  return (isOnePerLine ? lines : [lines.join('\n')]).flatMap((text) => fieldsOf(JSON.parse(text), ''));
}

const columnFacts = (lines: readonly string[]): string[] =>
  lines
    .filter((line) => /^[A-Z]{2}([A-Z%/ -]|\(\S*\))*$/.test(line))
    .map((line) => `columns ${line.trim().split(/ {2,}/).join(' | ')}`);

export function factsOf({ command, isVerbatim }: ScriptLine, { code, stdout }: CommandResult): string[] {
  const lines = stdout.split('\n').filter((line) => line !== '');
  if (isVerbatim) return [`exit ${code}`, `prints ${lines.join('; ') || 'nothing'}`];
  return [`exit ${code}`, ...new Set(command.includes('-o json') ? jsonFacts(lines) : columnFacts(lines))];
}

/** Returns the recorded facts that no longer hold. New fields are no break, and neither are new columns at a table's end. */
export const lostFacts = (recorded: readonly string[], found: readonly string[]): string[] =>
  recorded.filter((fact) => !found.some((other) => other === fact || other.startsWith(`${fact} | `)));
