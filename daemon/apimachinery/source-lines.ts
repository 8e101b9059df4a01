import { isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import { errorMessage } from '../lib/errors.ts';
import { normalizeText } from './text-file.ts';

/** Returns the node that starts an entry of a map or list, and the entry's value. */
function entryOf(node: unknown, step: string): { key: unknown; value: unknown } | undefined {
  if (isMap(node)) return node.items.findLast(({ key }) => isScalar(key) && String(key.value) === step);
  const item = isSeq(node) ? node.items[Number(step)] : undefined;
  return item === undefined ? undefined : { key: item, value: item };
}

/**
 * Returns the line of a field in a YAML or JSON map; for a missing field, that of its nearest parent. `field` is a path such as
 * `rules[0].level`, or its steps. Undefined if the text holds no map.
 */
export function lineOfField(text: string, field: string | readonly string[]): number | undefined {
  const lineCounter = new LineCounter();
  const documents = parseAllDocuments(normalizeText(text), { lineCounter, uniqueKeys: false, logLevel: 'silent' });
  let node: unknown = documents.map(({ contents }) => contents).find(isMap);
  let start = node;
  for (const step of typeof field === 'string' ? (field.match(/[^.[\]]+/g) ?? []) : field) {
    const entry = entryOf(node, step);
    if (entry === undefined) break;
    [start, node] = [entry.key, entry.value];
  }
  return isNode(start) && start.range ? lineCounter.linePos(start.range[0]).line : undefined;
}

/** V8's texts: the errors of JSON.parse have no fields. */
const jsonErrorTexts = { end: /^Unexpected end/, position: /at position (\d+)/ };

function isStartOfJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    const message = errorMessage(error);
    return jsonErrorTexts.end.test(message) || Number(jsonErrorTexts.position.exec(message)?.[1]) >= text.length;
  }
}

/** Returns the line at which an invalid text stops being JSON. It bisects, as V8 gives no position for an unexpected token. */
export function lineOfJsonError(text: string): number {
  const lines = text.trimEnd().split('\n');
  let [low, high] = [1, lines.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isStartOfJson(`${lines.slice(0, middle).join('\n')}\n`)) low = middle + 1;
    else high = middle;
  }
  return low;
}
