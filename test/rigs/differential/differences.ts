import type { Answer } from '../../../daemon/api/testing/http.ts';
import { isObject } from '../../../daemon/apimachinery/json-value.ts';

/** What two servers cannot agree on, as it comes from chance, the clock or the count of their writes. */
const accidents: readonly (readonly [RegExp, string])[] = [
  [/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b/g, '<uid>'],
  // Times that requests bring along are of 2001.
  [/\b20[2-9]\d-\d\d-\d\dT[\d:.]+Z/g, '<now>'],
  [/("(?:[rR]esourceVersion|continue|token|caBundle|request)\\*": ?\\*")[\w.=+/-]+/g, '$1<any>'],
  [/\b10\.(9[6-9]|10\d|11[01])\.\d+\.\d+/g, '<cluster IP>'],
  [/(?<!-)\b3[0-2]\d{3}\b/g, '30000'],
  [/(kube-api-access-|generated-)\w{5}/g, '$1<any>'],
  [/"\d+s"/g, '"<age>"'],
  [/Key: \/registry\//g, 'Key: /'],
  [/(X509SHA256=|ResourceVersion[ a-z]*:? \(?|current: |too old resource version: \d+ \()[\da-f]+/g, '$1<any>'],
  [/127\.0\.0\.1:\d+/g, '<loopback>'],
];

const settled = (text: string) => accidents.reduce((result, [pattern, mark]) => result.replace(pattern, mark), text);

/** A line for each value that differs. */
export function valueDifferences(ours: unknown, theirs: unknown, path = ''): string[] {
  if (Array.isArray(ours) && Array.isArray(theirs) && ours.length === theirs.length)
    return ours.flatMap((item, index) => valueDifferences(item, theirs[index], `${path}[${index}]`));
  if (isObject(ours) && isObject(theirs))
    return Object.keys({ ...ours, ...theirs }).flatMap((key) =>
      valueDifferences(ours[key], theirs[key], `${path}.${key}`),
    );
  return ours === theirs ? [] : [`${path} is ${JSON.stringify(ours)}, not ${JSON.stringify(theirs)}`];
}

/** As sets: the original walks Go's maps in an order of chance, and says some things twice. */
export function setDifferences(what: string, ours: readonly string[], theirs: readonly string[]): string[] {
  const only = (these: readonly string[], those: readonly string[]) =>
    [...new Set(these)].filter((line) => !those.includes(line));
  return [
    ...only(ours, theirs).map((line) => `extra ${what} ${line}`),
    ...only(theirs, ours).map((line) => `missing ${what} ${line}`),
  ];
}

function withoutOrderAndProse(key: string, value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  if (key === 'causes') return value.sort((left, right) => JSON.stringify(left).localeCompare(JSON.stringify(right)));
  // Descriptions of columns are texts of the original's own, which no client shows.
  if (key === 'columnDefinitions') return value.map(({ description: _description, ...column }) => column);
  // Entries are sorted by their second, which may turn between the two servers.
  if (key !== 'managedFields') return value;
  return Object.fromEntries(
    value.map((entry) => [`${entry.manager}/${entry.operation}/${entry.subresource ?? ''}`, entry]).sort(),
  );
}

/** The original shows a refused struct, and a diff of two, by the fields of its internal types. Those are not compared. */
const withoutDumps = (message: string) =>
  message.replace(/value: (\[?\{.*\}\]?|\[\]|null)(?=: |$)/, 'value: {...}').replace(/\n@@ .*/s, '');

/** A value without what two servers cannot agree on. */
export const settledValue = (value: unknown): Answer['body'] =>
  JSON.parse(settled(JSON.stringify(value)), withoutOrderAndProse);

/** What is compared of an answer. */
export interface Comparable {
  readonly code: number;
  readonly type: unknown;
  readonly warnings: readonly string[];
  /** Why a request is refused. */
  readonly causes: readonly string[];
  readonly body: unknown;
}

export function comparable({ code, headers, text, body: sent }: Answer): Comparable {
  const events = text.startsWith('{"type":')
    ? text
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line))
    : undefined;
  const body = settledValue(events ?? sent ?? text);
  const answer = {
    code,
    type: headers['content-type'],
    warnings: [headers['warning'] ?? []].flat().map(settled),
    body,
  };
  if (body.status !== 'Failure') return { ...answer, causes: [] };
  const [, refusal, echo] = /^(.*: echo )(\{.*)/.exec(body.message) ?? [];
  if (echo !== undefined) return { ...answer, causes: [refusal!], body: settledValue(JSON.parse(echo)) };
  const causes: { field?: string; message: string }[] = code === 422 ? (body.details?.causes ?? []) : [];
  if (causes.length === 0) return { ...answer, causes: [`${code} ${body.message}`] };
  // The rest of the message lists the causes.
  body.message = body.message.split(': ')[0];
  delete body.details.causes;
  return { ...answer, causes: causes.map(({ field, message }) => `${field}: ${withoutDumps(message)}`).sort() };
}

/** How Balsa's answer differs from the original's, a line each. Where only one of them refuses, lines begin with `verdict`. */
export function differencesOf(ours: Comparable, theirs: Comparable): string[] {
  if (theirs.code === 599 && ours.code < 500) return ['the original gives no answer'];
  const causes = setDifferences('cause', ours.causes, theirs.causes);
  if (causes.length > 0)
    return ours.code < 300 || theirs.code < 300 ? causes.map((line) => `verdict: ${line}`) : causes;
  if (ours.code !== theirs.code) return [`verdict: code is ${ours.code}, not ${theirs.code}`];
  return [
    ...valueDifferences(ours.type, theirs.type, 'content-type'),
    ...setDifferences('warning', ours.warnings, theirs.warnings),
    ...valueDifferences(ours.body, theirs.body),
  ];
}
