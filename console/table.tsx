import type { ComponentChildren, JSX } from 'preact';

const maxUnwrappedLength = 28;

export const cellClass = (content: ComponentChildren): string | undefined =>
  typeof content === 'string' && content.length > maxUnwrappedLength ? 'wraps' : undefined;

export const Table = ({
  headings,
  children,
}: {
  headings: readonly string[];
  children: ComponentChildren;
}): JSX.Element => (
  <div class="table">
    <table>
      <thead>
        <tr>
          {headings.map((heading) => (
            <th key={heading} scope="col">
              {heading}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  </div>
);
