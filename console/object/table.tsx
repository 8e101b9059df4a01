import type { ComponentChildren, JSX } from 'preact';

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
