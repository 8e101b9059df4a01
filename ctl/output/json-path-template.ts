import { compileJsonPath } from '../../daemon/apimachinery/json-path.ts';
import { UsageError } from '../command-line/usage-error.ts';

type Part =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'path'; readonly path: string }
  | { readonly kind: 'range'; readonly path: string; readonly body: readonly Part[] };

/** Text and `{...}` in turn; a brace within quotes is text. */
const token = /\{((?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^{}"'])*)\}|([^{}]+)/gy;

function parse(template: string): readonly Part[] {
  const open: { readonly path: string; readonly body: Part[] }[] = [{ path: '', body: [] }];
  const add = (part: Part): void => void open.at(-1)?.body.push(part);
  token.lastIndex = 0;
  while (token.lastIndex < template.length) {
    const at = token.lastIndex;
    const found = token.exec(template);
    if (found === null) throw new UsageError(`-o jsonpath: unclosed action at ${JSON.stringify(template.slice(at))}`);
    const [, action, text] = found;
    if (text !== undefined) {
      add({ kind: 'text', text });
      continue;
    }
    const inner = (action ?? '').trim();
    if (/^(["']).*\1$/s.test(inner)) add({ kind: 'text', text: JSON.parse(`"${inner.slice(1, -1)}"`) as string });
    else if (inner.startsWith('range ')) open.push({ path: inner.slice(6).trim(), body: [] });
    else if (inner === 'end') {
      const range = open.length > 1 ? open.pop() : undefined;
      if (range === undefined) throw new UsageError('-o jsonpath: {end} without {range}');
      add({ kind: 'range', ...range });
    } else add({ kind: 'path', path: inner });
  }
  if (open.length > 1) throw new UsageError('-o jsonpath: {range} without {end}');
  return open[0]?.body ?? [];
}

const shown = (value: unknown): string => (typeof value === 'object' ? JSON.stringify(value) : String(value));

/**
 * Fills a template as kubectl's `-o jsonpath=` does: `{.items[*].metadata.name}`, `{range .items[*]}...{end}`, `{"\n"}`. What
 * is not there is nothing. Throws an Error for a template that cannot be read.
 */
export function fillTemplate(template: string, object: unknown): string {
  // Without braces it is one path.
  const parts = parse(template.includes('{') ? template : `{${template}}`);
  const values = (path: string, from: unknown): readonly unknown[] =>
    compileJsonPath(path.replace(/^\$/, ''))(path.startsWith('$') ? object : from);
  const fill = (body: readonly Part[], from: unknown): string =>
    body
      .map((part) => {
        if (part.kind === 'text') return part.text;
        const found = values(part.path, from);
        return part.kind === 'path' ? found.map(shown).join(' ') : found.map((item) => fill(part.body, item)).join('');
      })
      .join('');
  return fill(parts, object);
}
