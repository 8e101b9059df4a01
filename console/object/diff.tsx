import type { JSX } from 'preact';

const lineClasses: Readonly<Record<string, string>> = { '+': 'added', '-': 'removed' };

export const Diff = ({ lines }: { lines: readonly string[] }): JSX.Element => (
  <pre class="diff">
    {lines.map((line, index) => (
      <div key={index} class={lineClasses[line[0] ?? '']}>
        {line}
      </div>
    ))}
  </pre>
);
