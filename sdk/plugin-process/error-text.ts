import { inspect } from 'node:util';

const maxCauses = 4;

/** The way out of errors whose own words name none. */
const hints: readonly (readonly [RegExp, string])[] = [
  [/User "system:plugin:[^"]+" cannot /, "add it to the plugin's permissions"],
  [
    /^(cluster)?rolebindings\S* .* is attempting to grant RBAC/,
    "add the verb bind on that role to the plugin's permissions",
  ],
  [
    /^(cluster)?roles\S* .* is attempting to grant RBAC/,
    "add those rights or the verb escalate to the plugin's permissions",
  ],
  [/could not find the requested resource/, 'check its group, version and plural, and that its CRD is installed'],
  [/'balsa\/sdk' does not provide an export/, 'resources are named as in kubectl api-resources, such as configmaps'],
  [/^ReferenceError: (module|exports) is not defined/, 'this file is an ES module: use export'],
  [/^ReferenceError: __(dir|file)name is not defined/, 'use import.meta.dirname or import.meta.filename'],
];

function withCauses(error: unknown, depth: number): string {
  if (!(error instanceof Error)) return inspect(error);
  const text = ['Error', 'ApiError'].includes(error.name) ? error.message : `${error.name}: ${error.message}`;
  const cause: unknown = error instanceof AggregateError ? error.errors[0] : error.cause;
  const causeText = cause === undefined || depth === maxCauses ? '' : withCauses(cause, depth + 1);
  return text.includes(causeText) ? text : `${text.replace(/: $/, '')}: ${causeText}`;
}

/** Returns what a plug-in has thrown, with its causes and the way out: `fetch failed` alone says nothing. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return `threw ${inspect(error)}`;
  const text = withCauses(error, 0);
  const hint = hints.find(([pattern]) => pattern.test(text))?.[1];
  // RBAC lists each missing rule on a line of its own.
  return hint === undefined ? text : `${text.split(/:?\n/, 1)[0]}; ${hint}`;
}
