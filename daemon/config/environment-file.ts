/** The options of balsad.service, as variables. */
export const serviceOptionsFile = '/etc/default/balsad';

/** A value as systemd's EnvironmentFile and a shell both read it. */
const quoted = (value: string): string =>
  /^[\w@%+=:,./-]*$/.test(value) ? value : `"${value.replace(/[\\"$`]/g, '\\$&')}"`;

const variableOf = (line: string): string => /^\s*(\w+)\s*=/.exec(line)?.[1] ?? '';

/** The text of an environment file with these variables set; undefined takes one away. All other lines stay as they are. */
export function withVariables(text: string, variables: Readonly<Record<string, string | undefined>>): string {
  const kept = text.split('\n').filter((line) => !(variableOf(line) in variables));
  const set = Object.entries(variables).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${quoted(value)}`],
  );
  return `${[kept.join('\n').trimEnd(), ...set].filter((part) => part !== '').join('\n')}\n`;
}

/** As systemd reads a value: text after a closing quote belongs to it, even after a `#`. */
function unquoted(value: string): string {
  const [part, single, double = ''] = /^(?:'([^']*)'|"((?:[^"\\]|\\.)*)")\s*/s.exec(value) ?? [];
  if (part === undefined) return value.replace(/\\(.)/g, '$1');
  return (single ?? double.replace(/\\([\\"$`])/g, '$1')) + unquoted(value.slice(part.length));
}

/** The variables that the text of an environment file sets, one to a line. */
export function readVariables(text: string): Record<string, string> {
  const lines = text.split('\n').filter((line) => variableOf(line) !== '');
  return Object.fromEntries(
    lines.map((line) => [variableOf(line), unquoted(line.slice(line.indexOf('=') + 1).trim())]),
  );
}

/** Returns the line that gives a variable this value, if the text does. */
export function lineOfVariable(text: string, name: string, value: string): number | undefined {
  if (readVariables(text)[name] !== value) return undefined;
  return text.split('\n').findLastIndex((line) => variableOf(line) === name) + 1;
}
