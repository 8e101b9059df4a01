// biome-ignore-all lint/a11y/noNoninteractiveTabindex: the keyboard scrolls only what has the focus
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';

/** A longer text is shown without colours, as one node. */
const maxColouredLines = 3000;

function coloured(text: string): JSX.Element[] | string {
  const lines = text.split('\n');
  if (lines.length > maxColouredLines) return text;
  return lines.map((line, index) => {
    const [whole = '', indent, key] = /^([ -]*)([\w./][\w./-]*:)(?= |$)/.exec(line) ?? [];
    return (
      <span key={index}>
        {indent}
        <span class="key">{key}</span>
        {`${line.slice(whole.length)}\n`}
      </span>
    );
  });
}

export const Yaml = ({ text }: { text: string }): JSX.Element =>
  useMemo(
    () => (
      <section class="code" aria-label="YAML" tabIndex={0}>
        <pre>{coloured(text)}</pre>
      </section>
    ),
    [text],
  );
